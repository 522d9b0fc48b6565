package main

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Every file is a sequence of frames: a marker, a checksum, a length and a payload. The checksum
// covers the length and the payload. The marker is not valid UTF-8, so no key or value contains it.
const (
	frameMarker = "\xff\xfeTK"
	frameHeader = 12
)

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	errBadFrame = errors.New("incomplete frame or wrong checksum")
)

func encodeFrame(payload []byte) []byte {
	frame := make([]byte, frameHeader, frameHeader+len(payload))
	copy(frame, frameMarker)
	binary.LittleEndian.PutUint32(frame[8:], uint32(len(payload)))
	frame = append(frame, payload...)
	binary.LittleEndian.PutUint32(frame[4:], crc32.Checksum(frame[8:], castagnoli))
	return frame
}

// decodeFrame returns the payload of the first frame and the bytes that follow the frame.
func decodeFrame(data []byte) (payload, rest []byte, err error) {
	if len(data) < frameHeader || string(data[:4]) != frameMarker {
		return nil, data, errBadFrame
	}
	end := frameHeader + int(binary.LittleEndian.Uint32(data[8:]))
	checksum := binary.LittleEndian.Uint32(data[4:])
	if end > len(data) || crc32.Checksum(data[8:end], castagnoli) != checksum {
		return nil, data, errBadFrame
	}
	return data[frameHeader:end], data[end:], nil
}

// containsFrame reports whether a valid frame begins anywhere in data.
func containsFrame(data []byte) bool {
	for {
		i := bytes.Index(data, []byte(frameMarker))
		if i < 0 {
			return false
		}
		if _, _, err := decodeFrame(data[i:]); err == nil {
			return true
		}
		data = data[i+1:]
	}
}

// readSingleFrame returns the payload of a file that consists of exactly one frame.
func readSingleFrame(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	payload, rest, err := decodeFrame(data)
	if err != nil || len(rest) > 0 {
		return nil, fmt.Errorf("%s is damaged: %w", filepath.Base(path), errBadFrame)
	}
	return payload, nil
}

// writeFile creates a file with these contents, and removes the file again after an error.
func writeFile(path string, data []byte, sync bool) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil && sync {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		os.Remove(path)
	}
	return err
}

func syncDirectory(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

// saveDocument replaces a JSON document atomically and durably. After an error, the previous
// document is intact. If it is unknown which document will survive, the node stops.
func saveDocument(path string, document any) error {
	payload, err := json.Marshal(document)
	if err != nil {
		return err
	}
	temporary := path + ".tmp"
	if err := writeFile(temporary, encodeFrame(payload), true); err != nil {
		return err
	}
	if err := os.Rename(temporary, path); err != nil {
		return err
	}
	if err := syncDirectory(filepath.Dir(path)); err != nil {
		stopNode(err)
	}
	return nil
}

func loadDocument(path string, document any) error {
	payload, err := readSingleFrame(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(payload, document)
}

func numberedPath(dir string, number uint64, suffix string) string {
	return filepath.Join(dir, fmt.Sprintf("%08d%s", number, suffix))
}

// numberedFiles returns the numbers of the files with this suffix, in ascending order.
func numberedFiles(dir, suffix string) ([]uint64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var numbers []uint64
	for _, entry := range entries {
		if stem, ok := strings.CutSuffix(entry.Name(), suffix); ok {
			if number, err := strconv.ParseUint(stem, 10, 64); err == nil {
				numbers = append(numbers, number)
			}
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}
