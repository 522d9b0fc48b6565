package main

import (
	"os"
	"path/filepath"
	"slices"
)

const (
	tableSuffix  = ".table"
	manifestName = "manifest"
)

// manifest is the commit point of flushes and compactions.
type manifest struct {
	// Tables lists the live tables. Any other table file is garbage.
	Tables []uint64
	// Flushed is the newest log segment whose records are all in the tables.
	Flushed uint64
	// Horizon is the greatest timestamp of any purged tombstone.
	Horizon uint64
}

func (m manifest) save(dir string) error {
	return saveDocument(filepath.Join(dir, manifestName), m)
}

// table is an immutable file of records. The node also holds the records in memory.
type table struct {
	number uint64
	bytes  int
	rows   *rows
}

// writeTable makes the records durable in a new table file.
func writeTable(dir string, number uint64, contents *rows) (*table, error) {
	var payload []byte
	for r := range contents.all {
		payload = appendRecord(payload, r)
	}
	path := numberedPath(dir, number, tableSuffix)
	if err := writeFile(path, encodeFrame(payload), !bugTableNotSynced.active()); err != nil {
		return nil, err
	}
	if err := syncDirectory(dir); err != nil {
		stopNode(err)
	}
	return &table{number, len(payload), contents}, nil
}

func readTable(dir string, number uint64) (*table, error) {
	payload, err := readSingleFrame(numberedPath(dir, number, tableSuffix))
	if err != nil {
		return nil, err
	}
	records, err := decodeRecords(payload)
	if err != nil {
		return nil, err
	}
	t := &table{number, len(payload), new(rows)}
	for _, r := range records {
		t.rows.put(r)
	}
	return t, nil
}

func (t *table) remove(dir string) {
	os.Remove(numberedPath(dir, t.number, tableSuffix))
}

func tableNumbers(tables []*table) []uint64 {
	numbers := make([]uint64, len(tables))
	for i, t := range tables {
		numbers[i] = t.number
	}
	return numbers
}

// loadTables reads the live tables and removes the others. It also returns the greatest number
// that any table file had.
func loadTables(dir string, live []uint64) (tables []*table, last uint64, err error) {
	for _, number := range live {
		t, err := readTable(dir, number)
		if err != nil {
			return nil, 0, err
		}
		tables = append(tables, t)
	}
	numbers, err := numberedFiles(dir, tableSuffix)
	if err != nil {
		return nil, 0, err
	}
	for _, number := range numbers {
		last = max(last, number)
		if !slices.Contains(live, number) {
			os.Remove(numberedPath(dir, number, tableSuffix))
		}
	}
	return tables, last, nil
}
