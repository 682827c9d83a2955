package query

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"regexp"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// What one statement may take. Its memory is a mapping of its own (see doc.go).
const (
	maxMemory = 128 << 20 // bytes: sorts, groups, intermediate tables
	maxValue  = 4 << 20   // bytes of one value
	maxRow    = 16 << 20  // bytes of the texts and blobs of one result row
	MaxSQL    = 100_000   // bytes of the statement

	MaxTimeout = 60 * time.Second
)

// opening are the words that a statement may begin with.
var opening = []string{"SELECT", "WITH", "VALUES", "EXPLAIN"}

// guard shuts a connection: from here on it reads its tables and nothing else.
func guard(c *sqlite3.Conn) error {
	for limit, most := range map[sqlite3.LimitCategory]int{
		sqlite3.LIMIT_LENGTH: maxValue, sqlite3.LIMIT_SQL_LENGTH: MaxSQL, sqlite3.LIMIT_COLUMN: 500,
		sqlite3.LIMIT_EXPR_DEPTH: 200, sqlite3.LIMIT_COMPOUND_SELECT: 100, sqlite3.LIMIT_VDBE_OP: 250_000,
		sqlite3.LIMIT_FUNCTION_ARG: 100, sqlite3.LIMIT_ATTACHED: 0, sqlite3.LIMIT_LIKE_PATTERN_LENGTH: 1000,
		sqlite3.LIMIT_VARIABLE_NUMBER: 0, sqlite3.LIMIT_TRIGGER_DEPTH: 1, sqlite3.LIMIT_WORKER_THREADS: 0,
	} {
		c.Limit(limit, most)
	}
	// Temporary tables in memory: what does not fit fails, and nothing reaches the disk.
	if err := c.Exec("PRAGMA temp_store = memory; PRAGMA query_only = on; PRAGMA trusted_schema = off"); err != nil {
		return err
	}
	return c.SetAuthorizer(allow)
}

// allow lets a statement read. Everything else is refused when it is compiled.
func allow(do sqlite3.AuthorizerActionCode, _, name, _, _ string) sqlite3.AuthorizerReturnCode {
	switch do {
	case sqlite3.AUTH_SELECT, sqlite3.AUTH_READ, sqlite3.AUTH_RECURSIVE:
		return sqlite3.AUTH_OK
	case sqlite3.AUTH_FUNCTION:
		if !slices.Contains(closed, strings.ToLower(name)) {
			return sqlite3.AUTH_OK
		}
	}
	return sqlite3.AUTH_DENY
}

// closed are functions that reach beyond the statement.
var closed = []string{"load_extension", "readfile", "writefile", "edit", "fts3_tokenizer", "zipfile", "sqlar_compress"}

// verb is the first word of a statement in capitals, comments passed over.
func verb(sql string) string {
	for {
		sql = strings.TrimLeft(sql, " \t\r\n\f;(\ufeff")
		switch {
		case strings.HasPrefix(sql, "--"):
			_, sql, _ = strings.Cut(sql, "\n")
		case strings.HasPrefix(sql, "/*"):
			_, sql, _ = strings.Cut(sql[2:], "*/")
		default:
			end := strings.IndexFunc(sql, func(r rune) bool { return (r|0x20) < 'a' || (r|0x20) > 'z' })
			if end < 0 {
				end = len(sql)
			}
			return strings.ToUpper(sql[:end])
		}
	}
}

// Fault is what is wrong with a statement, for whoever wrote it.
type Fault struct {
	Kind    FaultKind
	Message string
}

// FaultKind tells faults apart.
type FaultKind string

// The kinds.
const (
	Wrong    FaultKind = "wrong"     // it is no SQL, or of tables that there are not
	ReadOnly FaultKind = "read-only" // it would change something
	TooMuch  FaultKind = "too much"  // it took more time or memory than a statement may
)

func (f *Fault) Error() string { return f.Message }

func fault(kind FaultKind, format string, args ...any) *Fault {
	return &Fault{kind, fmt.Sprintf(format, args...)}
}

// readOnly refuses what is no question.
func readOnly(what string) *Fault {
	return fault(ReadOnly, "read-only: %s is not allowed; use SELECT, WITH, VALUES or EXPLAIN. To change data, use a command such as `stoker user grant` or `stoker queue kick`", what)
}

// explain makes a fault of what SQLite said about a statement.
func (r *Rows) explain(err error) error {
	switch {
	case r.session.broken != nil:
		return r.session.broken
	case r.session.ctx.Err() != nil:
		return r.ended()
	case errors.Is(err, sqlite3.NOMEM):
		return outOfMemory()
	case errors.Is(err, sqlite3.TOOBIG):
		return fault(TooMuch, "a value exceeds %d MiB, or the statement exceeds %d bytes", maxValue>>20, MaxSQL)
	case errors.Is(err, sqlite3.AUTH), errors.Is(err, sqlite3.READONLY):
		return readOnly("this statement")
	}
	said, offset := strings.TrimPrefix(strings.TrimPrefix(err.Error(), "sqlite3: "), "SQL logic error: "), -1
	if strings.Contains(said, "may not be modified") {
		return readOnly("this statement")
	}
	var at *sqlite3.Error
	if errors.As(err, &at) && at.SQL() != "" {
		offset = len(r.sql) - len(at.SQL())
	} else if _, name, ok := strings.Cut(said, noTable); ok {
		offset = word(r.sql, name) // SQLite says no place for it
	}
	if offset >= 0 {
		line := 1 + strings.Count(r.sql[:offset], "\n")
		column := 1 + len([]rune(r.sql[strings.LastIndexByte(r.sql[:offset], '\n')+1:offset]))
		said, _, _ = strings.Cut(said, "\n")
		said = fmt.Sprintf("line %d, column %d: %s", line, column, strings.TrimSpace(said))
	}
	return fault(Wrong, "%s%s", said, hint(said))
}

// ended returns the error of a statement whose context has ended.
func (r *Rows) ended() error {
	err := r.session.ctx.Err()
	if errors.Is(err, context.DeadlineExceeded) {
		return fault(TooMuch, "the query exceeded its timeout of %s; filter by an ID, add a LIMIT, or raise the timeout (at most %s)", r.timeout, MaxTimeout)
	}
	return err
}

func outOfMemory() *Fault {
	return fault(TooMuch, "the query exceeded its memory limit of %d MiB; group by fewer values, sort fewer rows, or query a copy from `stoker export --sqlite FILE`", maxMemory>>20)
}

// word is where a name first stands by itself in a statement, -1: nowhere.
func word(sql, name string) int {
	at := regexp.MustCompile(`(?i)\b` + regexp.QuoteMeta(name) + `\b`).FindStringIndex(sql)
	if at == nil {
		return -1
	}
	return at[0]
}

const noTable = "no such table: "

// hint says what there is instead of what there is not.
func hint(said string) string {
	var tables, columns []string
	for _, t := range Tables {
		tables = append(tables, t.Name)
		for _, c := range t.Columns {
			columns = append(columns, c.Name)
		}
	}
	if _, name, ok := strings.Cut(said, noTable); ok {
		return didYouMean(name, tables) + "; the tables are " + strings.Join(tables, ", ")
	}
	if _, name, ok := strings.Cut(said, "no such column: "); ok {
		name = name[strings.LastIndexByte(name, '.')+1:]
		return didYouMean(name, columns) + "; SELECT * FROM schema lists the columns of all tables"
	}
	return ""
}

// didYouMean names what is spelled nearly so.
func didYouMean(name string, names []string) string {
	name = strings.ToLower(strings.Trim(name, `"'`))
	near := slices.DeleteFunc(slices.Clone(names), func(n string) bool {
		return distance(name, n) > max(1, len(name)/3) && !(len(name) > 2 && strings.Contains(n, name))
	})
	sort.SliceStable(near, func(i, j int) bool { return distance(name, near[i]) < distance(name, near[j]) })
	near = slices.Compact(near)
	if len(near) == 0 {
		return ""
	}
	return "; did you mean " + strings.Join(near[:min(3, len(near))], ", ") + "?"
}

// distance is Levenshtein's, in bytes.
func distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		before := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := before
			if a[i] != b[j] {
				cost++
			}
			before = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

// tallyPath is the path of a statement that asks for the tallied column alone:
// rows that nothing else is asked of cannot be told apart, so they are counted in
// one walk and given out in order, and a GROUP BY need not sort them.
const tallyPath = -1

// alive is how many rows are counted between two looks at the clock.
const alive = 1024

// tally counts values and walks them in order, each as often as it came.
func tally(s *session, values iter.Seq[string]) *source {
	counts := map[string]int{}
	for v := range values {
		if s.visited++; s.visited%alive == 0 && s.ctx.Err() != nil {
			break // SQLite asks for the same context, and ends the statement
		}
		counts[v]++
	}
	rest := slices.Sorted(maps.Keys(counts))
	now, left, passed := "", 0, int64(0)
	return &source{
		next: func() bool {
			if left == 0 && len(rest) > 0 {
				now, left, rest = rest[0], counts[rest[0]], rest[1:]
			}
			left, passed = left-1, passed+1
			return left >= 0
		},
		value: func(int) any { return now },
		id:    func() int64 { return passed },
		close: func() {},
	}
}
