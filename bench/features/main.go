// The load of "npm run bench:features", which main.ts builds and starts.

package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
)

// options come from main.ts, which documents them, as JSON in the first argument.
var options struct {
	Rows                    []string
	List                    bool
	Scale, RowSeconds       float64
	PortBase                int
	Holdfast, Node, Library string
	Etcd, EtcdWithV2        string // empty to leave etcd out
	Profile                 string
	ProfileSeconds          float64
}

func main() {
	if args := os.Args[1:]; args[0] == "client" {
		number := func(at int) int { return must(strconv.Atoi(args[at])) }
		goClient(args[1], args[2], number(3), number(4), int64(number(5)))
		return
	}
	check(json.Unmarshal([]byte(os.Args[1]), &options))
	for _, pattern := range options.Rows {
		isMatched := func(s scene) bool { return matches(pattern, strings.Fields(s.rows)) }
		if !slices.ContainsFunc(scenes, isMatched) {
			fmt.Fprintf(os.Stderr, "no row matches %q; --list prints their names\n", pattern)
			os.Exit(2)
		}
	}
	var results []result
	for _, s := range scenes {
		rows := slices.DeleteFunc(strings.Fields(s.rows), func(name string) bool { return !wanted(name) })
		if len(rows) == 0 {
			continue
		}
		if options.List {
			fmt.Println(strings.Join(rows, " "))
			continue
		}
		if results == nil {
			printHead()
		}
		rival := options.Etcd
		if strings.Contains(s.flags, "--enable-v2") {
			rival = options.EtcdWithV2
		}
		var theirs map[string]*cost
		if rival != "" {
			theirs = play(s, rival, false)
		}
		ours := play(s, options.Holdfast, true)
		for _, name := range rows {
			row := result{name, *ours[name], *cmp.Or(theirs[name], &cost{})}
			row.print()
			results = append(results, row)
		}
	}
	if results != nil {
		printSummary(results)
	}
	if slices.ContainsFunc(results, func(row result) bool { return row.ours.failure != "" }) {
		os.Exit(1)
	}
}

// wanted says whether the command line chose any of these rows.
func wanted(names ...string) bool {
	return len(options.Rows) == 0 || slices.ContainsFunc(options.Rows, func(pattern string) bool { return matches(pattern, names) })
}

// matches is false for a malformed pattern.
func matches(pattern string, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		isMatch, err := path.Match(pattern, name)
		return isMatch && err == nil
	})
}
