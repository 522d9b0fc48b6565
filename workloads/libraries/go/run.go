package hearsay

import (
	"cmp"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Build compiles the programs of some packages, such as "./...", into the directory bin.
func Build(t testing.TB, packages ...string) {
	t.Helper()
	arguments := append([]string{"build", "-o", "bin/"}, packages...)
	if output, err := exec.CommandContext(t.Context(), "go", arguments...).CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, output)
	}
}

// Run runs `hearsay run` with these arguments. It fails the test with Hearsay's output unless
// the run is as expected. The program is $HEARSAY_BIN, or else the hearsay on the PATH.
func Run(t testing.TB, arguments ...string) {
	t.Helper()
	dependOnModule(t)
	program := cmp.Or(os.Getenv("HEARSAY_BIN"), "hearsay")
	arguments = append([]string{"run", "--end-with", strconv.Itoa(os.Getpid())}, arguments...)
	output, err := exec.Command(program, arguments...).CombinedOutput()
	if err != nil {
		t.Fatalf("hearsay: %v\n%s", err, output)
	}
	t.Logf("%s", output)
}

// dependOnModule lists every directory of the module. The go command reuses a passed result
// until a file changes that the test itself has seen, and only Hearsay opens the campaign
// and the server.
func dependOnModule(t testing.TB) {
	t.Helper()
	file, err := exec.CommandContext(t.Context(), "go", "env", "GOMOD").Output()
	if err != nil {
		// Without the go command, there is no cache.
		return
	}
	module := strings.TrimSpace(string(file))
	if filepath.Base(module) != "go.mod" {
		return
	}
	_ = filepath.WalkDir(filepath.Dir(module), func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && entry.Name() == ".git" {
			return fs.SkipDir
		}
		return nil
	})
}
