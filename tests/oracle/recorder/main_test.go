package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDrawnCasesGetTheSameResultsAgain(t *testing.T) {
	drawn := t.TempDir()
	again := t.TempDir()
	check(run([]string{"draw", "0", "40", drawn}))
	check(run([]string{"again", drawn, again}))
	for _, entry := range must(os.ReadDir(drawn)) {
		first := must(os.ReadFile(filepath.Join(drawn, entry.Name())))
		second := must(os.ReadFile(filepath.Join(again, entry.Name())))
		if !bytes.Equal(first, second) {
			t.Errorf("%s has other results the second time", entry.Name())
		}
	}
}

func TestArchivedCasesReachEveryPhase(t *testing.T) {
	var results strings.Builder
	for seed := range uint64(archivedSeeds) {
		results.Write(must(json.Marshal(drawCase(seed).Expected)))
	}
	for _, part := range []string{
		`"preFilter"`, `"stage":"PreFilter"`, `"plugin":"VolumeBinding"`, `"scores"`, `"pdbViolations":1`,
		`"clearedNominations"`, `"eligible":false`,
	} {
		if !strings.Contains(results.String(), part) {
			t.Errorf("no result has %s", part)
		}
	}
}

func TestWrongArgumentsAreErrors(t *testing.T) {
	for _, arguments := range [][]string{{}, {"draw", "x", "1", t.TempDir()}, {"again", t.TempDir(), t.TempDir()}} {
		if run(arguments) == nil {
			t.Errorf("%q is accepted", arguments)
		}
	}
}
