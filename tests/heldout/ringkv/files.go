package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

const (
	segmentSuffix  = ".log"
	snapshotSuffix = ".snapshot"
)

// A Dir is the path of a data directory.
type Dir string

// mustPersist stops the process after a disk error. The kernel may have dropped the data of a
// failed sync, so only a recovery can establish what is on the disk.
func mustPersist(err error) {
	if err != nil {
		log.Fatalf("stopping after a disk error: %v", err)
	}
}

func numbered(number int, suffix string) string {
	return fmt.Sprintf("%010d%s", number, suffix)
}

func (d Dir) path(name string) string {
	return filepath.Join(string(d), name)
}

func (d Dir) sync() error {
	file, err := os.Open(string(d))
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// list returns the numbers of the files with the suffix, in ascending order.
func (d Dir) list(suffix string) ([]int, error) {
	files, err := os.ReadDir(string(d))
	var numbers []int
	for _, file := range files {
		stem, matches := strings.CutSuffix(file.Name(), suffix)
		if number, err := strconv.Atoi(stem); matches && err == nil {
			numbers = append(numbers, number)
		}
	}
	return numbers, err
}

// writeSynced writes a temporary file that install can then put in place.
func (d Dir) writeSynced(temporary string, data []byte) error {
	file, err := os.Create(d.path(temporary))
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	if bug == bugWriteErrorDropped {
		return errors.Join(file.Sync(), file.Close())
	}
	return errors.Join(err, file.Sync(), file.Close())
}

func (d Dir) install(temporary, name string) error {
	if err := os.Rename(d.path(temporary), d.path(name)); err != nil {
		return err
	}
	return d.sync()
}

// replace changes the contents of a file atomically and durably.
func (d Dir) replace(name string, data []byte) error {
	if err := d.writeSynced(name+".tmp", data); err != nil {
		return err
	}
	return d.install(name+".tmp", name)
}

// removeBefore removes the segments and snapshots whose numbers are below first.
func (d Dir) removeBefore(first int) error {
	var problems []error
	for _, suffix := range []string{segmentSuffix, snapshotSuffix} {
		numbers, err := d.list(suffix)
		problems = append(problems, err)
		for _, number := range numbers {
			if number < first {
				problems = append(problems, os.Remove(d.path(numbered(number, suffix))))
			}
		}
	}
	return errors.Join(problems...)
}
