package main

import (
	"encoding/binary"
	"fmt"
	"log"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	hintSuffix = ".hints"
	hintBatch  = 256
)

// hint is a write that a replica has not acknowledged.
type hint struct {
	record  Record
	created time.Time
}

// hintStore holds a queue of hints for each peer. Hints only speed up convergence, so their files
// are not synced, and a hint that cannot be stored is dropped.
type hintStore struct {
	cfg    *config
	total  atomic.Int64
	mu     sync.Mutex
	queues map[string]*hintQueue
}

// hintQueue mirrors one file. The file keeps the delivered hints until the queue is empty.
type hintQueue struct {
	path       string
	delivering atomic.Bool

	mu    sync.Mutex
	hints []hint
	file  *os.File
	size  int64 // The length of the file's valid frames.
}

func openHints(cfg *config) (*hintStore, error) {
	s := &hintStore{cfg: cfg, queues: make(map[string]*hintQueue)}
	entries, err := os.ReadDir(cfg.data)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		stem, ok := strings.CutSuffix(entry.Name(), hintSuffix)
		peer, err := url.QueryUnescape(stem)
		if !ok || err != nil {
			continue
		}
		q := s.queue(peer)
		if err := q.load(); err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", entry.Name(), err)
		}
		s.total.Add(int64(len(q.hints)))
	}
	return s, nil
}

func (s *hintStore) queue(peer string) *hintQueue {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues[peer] == nil {
		s.queues[peer] = &hintQueue{path: filepath.Join(s.cfg.data, url.QueryEscape(peer)+hintSuffix)}
	}
	return s.queues[peer]
}

// load reads the hints up to the first damaged frame. The next hint overwrites that frame.
func (q *hintQueue) load() error {
	data, err := os.ReadFile(q.path)
	if err != nil {
		return err
	}
	for int(q.size) < len(data) {
		h, rest, err := decodeHint(data[q.size:])
		if err != nil {
			if bugTornHintIsFatal.active() {
				return err
			}
			log.Printf("ignoring %d torn bytes in %s", len(data)-int(q.size), filepath.Base(q.path))
			break
		}
		q.hints = append(q.hints, h)
		q.size = int64(len(data) - len(rest))
	}
	return nil
}

func encodeHint(h hint) []byte {
	payload := binary.LittleEndian.AppendUint64(nil, uint64(h.created.UnixMicro()))
	return encodeFrame(appendRecord(payload, h.record))
}

func decodeHint(data []byte) (h hint, rest []byte, err error) {
	payload, rest, err := decodeFrame(data)
	if err != nil || len(payload) < 8 {
		return hint{}, nil, errBadFrame
	}
	records, err := decodeRecords(payload[8:])
	if err != nil || len(records) != 1 {
		return hint{}, nil, errBadRecord
	}
	return hint{records[0], time.UnixMicro(int64(binary.LittleEndian.Uint64(payload)))}, rest, nil
}

// add stores a hint for a peer, if the settings and the disk allow it.
func (s *hintStore) add(peer string, r Record) {
	if !s.cfg.hintedHandoff {
		return
	}
	q := s.queue(peer)
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.hints) >= s.cfg.maxHints {
		return
	}
	if q.file == nil {
		f, err := os.OpenFile(q.path, os.O_WRONLY|os.O_CREATE, 0o644)
		if err != nil {
			return
		}
		q.file = f
	}
	h := hint{r, time.Now()}
	frame := encodeHint(h)
	if _, err := q.file.WriteAt(frame, q.size); err != nil {
		return
	}
	q.size += int64(len(frame))
	q.hints = append(q.hints, h)
	s.total.Add(1)
}

// front returns the live records among the first hints, and the number of those hints.
func (s *hintStore) front(q *hintQueue) (records []Record, count int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	bytes := 0
	for ; count < min(len(q.hints), hintBatch) && bytes < maxPageBytes; count++ {
		if h := q.hints[count]; time.Since(h.created) < s.cfg.hintTTL {
			records = append(records, h.record)
			bytes += h.record.size()
		}
	}
	return records, count
}

// remove drops the first hints of a queue, and its file with the last hint.
func (s *hintStore) remove(q *hintQueue, count int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.hints = q.hints[count:]
	s.total.Add(-int64(count))
	if len(q.hints) > 0 {
		return
	}
	if q.file != nil {
		q.file.Close()
	}
	os.Remove(q.path)
	q.hints, q.file, q.size = nil, nil, 0
}

// deliverHints starts a delivery to every available peer that has none in progress.
func (n *node) deliverHints() {
	for _, peer := range n.view().others(n.self) {
		q := n.hints.queue(peer)
		if n.health.available(peer) && q.delivering.CompareAndSwap(false, true) {
			go func() {
				defer q.delivering.Store(false)
				if delivered := n.drainHints(peer, q); delivered > 0 {
					log.Printf("delivered %d hints to %s", delivered, peer)
				}
			}()
		}
	}
}

// drainHints sends hints until the queue is empty or a request fails.
func (n *node) drainHints(peer string, q *hintQueue) (delivered int) {
	for {
		records, count := n.hints.front(q)
		if count == 0 {
			return delivered
		}
		if len(records) > 0 {
			if _, err := n.callBulk(n.view(), peer, Request{Op: opHints, Records: records}); err != nil {
				return delivered
			}
		}
		n.hints.remove(q, count)
		delivered += len(records)
	}
}
