// Command record-scheduler records the decisions of the real kube-scheduler, as cases for
// `sim oracle`. It calls the scheduler's code in this process, and opens no connection.
//
// A build tag such as kubernetes_1_37 selects the release. See ../README.md.
package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"
)

const usage = `usage:
  record-scheduler draw SEED COUNT FOLDER  draws and records COUNT cases, with the seeds from SEED on
  record-scheduler again CASES FOLDER      records the cases of the folder CASES again
  record-scheduler archive CASES FILE      writes new results for CASES and some drawn cases into one file`

const format = "kube-scheduler-golden/1"

// archivedSeeds is the number of drawn cases in an archive.
const archivedSeeds = 60

// An object is a JSON object.
type object = map[string]any

// A recording is one case: a cluster with pending pods, and the scheduler's decisions.
type recording struct {
	Format  string `json:"format"`
	Release string `json:"release"`
	Name    string `json:"name"`
	Group   string `json:"group"`
	Seed    uint64 `json:"seed"`
	Notes   string `json:"notes,omitempty"`
	// Digest is set in large cases, which have histograms instead of an entry for each node.
	Digest bool            `json:"digest,omitempty"`
	Input  json.RawMessage `json:"input,omitempty"`
	// InputOf replaces Input in an archive. It is the path of the case that has the input.
	InputOf  string `json:"inputOf,omitempty"`
	Expected object `json:"expected"`
}

// record sets Expected to the decisions of this release.
func (r *recording) record() {
	var in input
	check(json.Unmarshal(r.Input, &in))
	r.Release = release
	r.Expected = object{"results": schedule(in, r.Digest)}
}

func main() {
	klog.SetLogger(logr.Discard())
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(2)
	}
}

func run(arguments []string) error {
	switch {
	case len(arguments) == 4 && arguments[0] == "draw":
		first, seedErr := strconv.ParseUint(arguments[1], 10, 63)
		count, countErr := strconv.ParseUint(arguments[2], 10, 32)
		if err := errors.Join(seedErr, countErr); err != nil {
			return err
		}
		for offset := range count {
			drawn := drawCase(first + offset)
			if err := writeCase(drawn, filepath.Join(arguments[3], drawn.Name+".json")); err != nil {
				return err
			}
		}
		return nil
	case len(arguments) == 3 && arguments[0] == "again":
		return recordAgain(arguments[1], func(path string, one recording) error {
			return writeCase(one, filepath.Join(arguments[2], strings.TrimSuffix(path, ".gz")))
		})
	case len(arguments) == 3 && arguments[0] == "archive":
		return writeArchive(arguments[1], arguments[2])
	default:
		return errors.New(usage)
	}
}

// recordAgain passes each case below the folder to use, with new results and its relative path.
func recordAgain(folder string, use func(path string, one recording) error) error {
	found := 0
	err := fs.WalkDir(os.DirFS(folder), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(strings.TrimSuffix(path, ".gz"), ".json") {
			return err
		}
		one, err := readCase(filepath.Join(folder, path))
		if err != nil || one.Format != format || one.Input == nil {
			return err
		}
		found++
		one.record()
		return use(path, one)
	})
	if err == nil && found == 0 {
		return fmt.Errorf("%s has no case", folder)
	}
	return err
}

func readCase(path string) (one recording, err error) {
	text, err := os.ReadFile(path)
	if err == nil && strings.HasSuffix(path, ".gz") {
		text, err = unpack(text)
	}
	if err == nil {
		err = json.Unmarshal(text, &one)
	}
	if err != nil {
		return one, fmt.Errorf("%s: %w", path, err)
	}
	return one, nil
}

func unpack(packed []byte) ([]byte, error) {
	reader, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(reader)
}

func writeCase(one recording, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, must(json.Marshal(one)), 0o644)
}

// writeArchive writes a gzip file with one case per line.
func writeArchive(folder, file string) error {
	var packed bytes.Buffer
	packer := must(gzip.NewWriterLevel(&packed, gzip.BestCompression))
	lines := json.NewEncoder(packer)
	err := recordAgain(folder, func(path string, one recording) error {
		one.Input, one.InputOf = nil, path
		return lines.Encode(one)
	})
	if err != nil {
		return err
	}
	for seed := range uint64(archivedSeeds) {
		check(lines.Encode(drawCase(seed)))
	}
	check(packer.Close())
	return os.WriteFile(file, packed.Bytes(), 0o644)
}

// check panics on an error that only a bug of the recorder or an invalid case can cause.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
