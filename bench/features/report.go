// The table of results, and its summary.

package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

const longWait = 50 * time.Millisecond

type result struct {
	name         string
	ours, theirs cost
}

// ratio is NaN if either side has no figure.
func (row result) ratio(ours, theirs float64) float64 {
	if theirs == 0 || row.ours.failure+row.theirs.failure != "" {
		return math.NaN()
	}
	return ours / theirs
}

func (row result) cpuRatio() float64 {
	return row.ratio(row.ours.cpu.Seconds(), row.theirs.cpu.Seconds())
}

func show(ratio float64) string {
	if math.IsNaN(ratio) {
		return "-"
	}
	return fmt.Sprintf("%.2f", ratio)
}

func printHead() {
	fmt.Printf("%-21s %6s %6s %6s   %15s %15s %11s %13s\n", "Holdfast / etcd", "CPU", "wall", "memory", "CPU s", "wall s", "peak MB", "other's ms")
}

func (row result) print() {
	a, b, note := row.ours, row.theirs, ""
	if a.command {
		note = " (the command)"
	}
	if b.failure != "" {
		note += fmt.Sprintf(" etcd failed: %.150q", b.failure)
	}
	if a.failure != "" {
		note += fmt.Sprintf(" HOLDFAST FAILED: %.150q", a.failure)
	}
	fmt.Printf("%-21s %6s %6s %6s   %7.3f/%-7.3f %7.2f/%-7.2f %5d/%-5d %6d/%-6d%s\n", row.name,
		show(row.cpuRatio()), show(row.ratio(a.wall.Seconds(), b.wall.Seconds())), show(row.ratio(float64(a.peak), float64(b.peak))),
		a.cpu.Seconds(), b.cpu.Seconds(), a.wall.Seconds(), b.wall.Seconds(),
		a.peak/1024, b.peak/1024, a.pause.Milliseconds(), b.pause.Milliseconds(), note)
}

func printSummary(results []result) {
	var waits, failed []string
	for _, row := range results {
		if row.ours.pause > longWait {
			waits = append(waits, fmt.Sprintf("%s %d ms", row.name, row.ours.pause.Milliseconds()))
		}
		if row.ours.failure != "" {
			failed = append(failed, row.name)
		}
	}
	fmt.Println()
	printRatios(slices.DeleteFunc(slices.Clone(results), func(row result) bool { return math.IsNaN(row.cpuRatio()) }))
	printList(fmt.Sprintf("Rows in which another client waited over %d ms", longWait.Milliseconds()), waits)
	printList("Rows that failed", failed)
}

func printRatios(rows []result) {
	if len(rows) == 0 {
		return
	}
	slices.SortFunc(rows, func(a, b result) int { return cmp.Compare(b.cpuRatio(), a.cpuRatio()) })
	level, worst := 0, []string{}
	for _, row := range rows {
		if ratio := row.cpuRatio(); ratio <= 1 {
			level++
		} else if ratio > 2 {
			worst = append(worst, row.name+" "+show(ratio))
		}
	}
	median := (rows[(len(rows)-1)/2].cpuRatio() + rows[len(rows)/2].cpuRatio()) / 2
	fmt.Printf("Median ratio of CPU time: %.2f\n", median)
	fmt.Printf("Rows at or below 1: %.0f %% (%d of %d)\n", 100*float64(level)/float64(len(rows)), level, len(rows))
	printList("Rows above 2", worst)
}

func printList(title string, items []string) {
	if len(items) == 0 {
		fmt.Printf("%s: none\n", title)
	} else {
		fmt.Printf("%s: %d (%s)\n", title, len(items), strings.Join(items, ", "))
	}
}
