package main

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

// Log segments and snapshots are sequences of records. All integers are big-endian.
//
//	record: length of the entry (4), CRC-32 of the entry (4), entry
//	entry:  time (8), origin (8), deleted (1), length of the key (2), key, value
const (
	recordHeader  = 8
	entryHeader   = 19
	maxEntryBytes = entryHeader + maxKeyBytes + maxValueBytes
)

func appendRecord(buffer []byte, entry Entry) []byte {
	start := len(buffer)
	buffer = append(buffer, make([]byte, recordHeader)...)
	buffer = binary.BigEndian.AppendUint64(buffer, uint64(entry.Version.Time))
	buffer = binary.BigEndian.AppendUint64(buffer, entry.Version.Origin)
	var deleted byte
	if entry.Deleted {
		deleted = 1
	}
	buffer = append(buffer, deleted)
	buffer = binary.BigEndian.AppendUint16(buffer, uint16(len(entry.Key)))
	buffer = append(append(buffer, entry.Key...), entry.Value...)

	body := buffer[start+recordHeader:]
	binary.BigEndian.PutUint32(buffer[start:], uint32(len(body)))
	binary.BigEndian.PutUint32(buffer[start+4:], crc32.ChecksumIEEE(body))
	return buffer
}

// readRecords visits the records up to the first invalid one, and returns their total length.
// An entry of more than limit bytes is invalid.
func readRecords(data []byte, limit int, visit func(Entry)) (valid int) {
	for len(data)-valid >= recordHeader {
		header, rest := data[valid:], data[valid+recordHeader:]
		length := int(binary.BigEndian.Uint32(header))
		if length < entryHeader || length > limit || length > len(rest) {
			break
		}
		body := rest[:length]
		keyEnd := entryHeader + int(binary.BigEndian.Uint16(body[17:]))
		if crc32.ChecksumIEEE(body) != binary.BigEndian.Uint32(header[4:]) || keyEnd > length {
			break
		}
		value := body[keyEnd:]
		if bug != bugReplayBufferReused {
			value = bytes.Clone(value)
		}
		visit(Entry{
			Key:     string(body[entryHeader:keyEnd]),
			Value:   value,
			Deleted: body[16] == 1,
			Version: Version{
				Time:   int64(binary.BigEndian.Uint64(body)),
				Origin: binary.BigEndian.Uint64(body[8:]),
			},
		})
		valid += recordHeader + length
	}
	return valid
}
