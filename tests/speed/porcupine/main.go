// Command porcupine checks a history of keyed registers from histories.py with Porcupine. It exits with 0 if the
// history is linearizable, with 1 if it is not, and with 2 after a minute without a result.
package main

import (
	"bufio"
	"bytes"
	"log"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

const absent = -1

// A call reads or writes value. If expected is set, the call is a compare-and-set.
type call struct {
	isRead, isIndeterminate bool
	key, expected, value    int
}

var model = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byKey := map[int][]porcupine.Operation{}
		for _, operation := range history {
			key := operation.Input.(*call).key
			byKey[key] = append(byKey[key], operation)
		}
		return slices.Collect(maps.Values(byKey))
	},
	Init: func() any { return absent },
	Step: func(state, input, _ any) (bool, any) {
		c := input.(*call)
		switch {
		case c.isRead:
			return state.(int) == c.value, state
		case c.expected == absent || c.expected == state.(int):
			return true, c.value
		default:
			return c.isIndeterminate, state
		}
	},
}

// numbers appends the numbers of a line, which are the index, the time, the process and those of the value.
func numbers(line []byte, found []int) []int {
	isInNumber := false
	for _, letter := range line {
		isDigit := '0' <= letter && letter <= '9'
		if isDigit && !isInNumber {
			found = append(found, 0)
		}
		if isDigit {
			found[len(found)-1] = 10*found[len(found)-1] + int(letter-'0')
		}
		isInNumber = isDigit
	}
	return found
}

func read(lines *bufio.Scanner) []porcupine.Operation {
	var history []porcupine.Operation
	var found []int
	began := map[int]int{}
	for lines.Scan() {
		line := lines.Bytes()
		found = numbers(line, found[:0])
		index, process, values := found[0], found[2], found[4:]
		_, outcome, _ := bytes.Cut(line, []byte(":type :"))
		if bytes.HasPrefix(outcome, []byte("invoke")) {
			began[process] = index
			continue
		}
		if bytes.HasPrefix(outcome, []byte("fail")) {
			continue
		}

		c := &call{isRead: bytes.Contains(outcome, []byte(":read")), key: found[3], expected: absent, value: absent}
		if len(values) > 0 {
			c.value = values[len(values)-1]
		}
		if len(values) > 1 {
			c.expected = values[0]
		}
		c.isIndeterminate = bytes.HasPrefix(outcome, []byte("info"))
		if c.isIndeterminate {
			index = math.MaxInt
		}
		history = append(history, porcupine.Operation{Input: c, Call: int64(began[process]), Return: int64(index)})
	}
	return history
}

func main() {
	file, err := os.Open(os.Args[1])
	if err != nil {
		log.Panic(err)
	}
	lines := bufio.NewScanner(file)
	history := read(lines)
	if err := lines.Err(); err != nil {
		log.Panic(err)
	}
	codes := map[porcupine.CheckResult]int{porcupine.Ok: 0, porcupine.Illegal: 1, porcupine.Unknown: 2}
	os.Exit(codes[porcupine.CheckOperationsTimeout(model, history, time.Minute)])
}
