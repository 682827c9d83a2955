package query

import (
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/ncruces/go-sqlite3"

	"github.com/akfldk1028/stoker/fsm"
)

// Kind is a column's declared type.
type Kind string

// The kinds. Times are Text as SQLite's own functions write them, in UTC.
const (
	Text    Kind = "TEXT"
	Integer Kind = "INTEGER"
)

// Column is one column of a table.
type Column struct {
	Name  string
	Kind  Kind
	About string
}

// Table is a table of the replicated state as SQL sees it.
type Table struct {
	Name    string
	About   string
	Columns []Column
	Key     []string // columns that tell its rows apart
	Lookup  []string // columns whose equality is looked up instead of searched for

	size    int64 // rows that a walk is assumed to meet, for the planner
	tallied int   // column, -1: none; see spec
	open    func(s *session, path int, at string) *source
}

// source walks rows of a table.
type source struct {
	next  func() bool
	value func(column int) any // string, int64 or nil, of the row that next came to
	id    func() int64         // tells the row of a tallied table apart, in whatever walk it comes
	close func()
}

// field is a column and where its value comes from. Only what a statement asks
// for is computed.
type field[R any] struct {
	name  string
	kind  Kind
	about string
	of    func(s *session, r R) any
}

// path is a quicker way than the walk over all rows to those with one value in a column.
type path[R any] struct {
	on   string
	rows func(v *fsm.View, at string) iter.Seq[R]
}

// spec is a table before its type of row is forgotten.
type spec[R any] struct {
	name, about string
	key         string // columns, with a comma between
	size        int64
	fields      []field[R]
	all         func(v *fsm.View) iter.Seq[R]
	paths       []path[R]

	archived func(s *session, on, at string) iter.Seq[R] // instead of all and the paths' rows: rows of the archive

	tallied string                             // a column of few values: where nothing else is asked for they are counted, and given in order
	tally   func(v *fsm.View) iter.Seq[string] // its values
	rowid   func(R) int64                      // a number that no other row has; of a tallied table
}

func (d spec[R]) table() *Table {
	t := &Table{Name: d.name, About: d.about, Key: strings.Split(d.key, ","), size: d.size}
	for _, f := range d.fields {
		t.Columns = append(t.Columns, Column{f.name, f.kind, f.about})
	}
	for _, p := range d.paths {
		t.Lookup = append(t.Lookup, p.on)
	}
	t.open = func(s *session, path int, at string) *source {
		if path == tallyPath {
			return tally(s, d.tally(s.view))
		}
		var now R
		pull, stop := iter.Pull(func(yield func(struct{}) bool) { // of one type: iter.Pull is large
			for now = range d.rows(s, path, at) {
				if s.visited++; !yield(struct{}{}) {
					return
				}
			}
		})
		return &source{
			next:  func() bool { _, ok := pull(); return ok },
			value: func(column int) any { return d.fields[column].of(s, now) },
			id:    func() int64 { return d.rowid(now) },
			close: stop,
		}
	}
	t.tallied = slices.IndexFunc(t.Columns, func(c Column) bool { return c.Name == d.tallied })
	return t
}

// rows walks a path; 0 is all.
func (d spec[R]) rows(s *session, path int, at string) iter.Seq[R] {
	on := ""
	if path > 0 {
		on = d.paths[path-1].on
	}
	switch {
	case d.archived != nil:
		return d.archived(s, on, at)
	case path > 0:
		return d.paths[path-1].rows(s.view, at)
	}
	return d.all(s.view)
}

func text[R any](name, about string, of func(R) string) field[R] {
	return field[R]{name, Text, about, func(_ *session, r R) any { return of(r) }}
}

// maybe is text that is NULL where there is none.
func maybe[R any](name, about string, of func(R) string) field[R] {
	return field[R]{name, Text, about, func(_ *session, r R) any {
		if v := of(r); v != "" {
			return v
		}
		return nil
	}}
}

func number[R any, N ~int | ~int64 | ~uint64 | ~uint32](name, about string, of func(R) N) field[R] {
	return field[R]{name, Integer, about, func(_ *session, r R) any { return int64(of(r)) }}
}

func flag[R any](name, about string, of func(R) bool) field[R] {
	return field[R]{name, Integer, about, func(_ *session, r R) any { return bit(of(r)) }}
}

func bit(set bool) int64 {
	if set {
		return 1
	}
	return 0
}

// moment is a wall clock reading in ns; NULL where it is 0.
func moment[R any](name, about string, of func(R) int64) field[R] {
	return field[R]{name, Text, about, func(_ *session, r R) any { return stamp(of(r)) }}
}

// deadline is a reading of the machine's clock, given as a time of day; NULL where it is 0.
func deadline[R any](name, about string, of func(R) int64) field[R] {
	return field[R]{name, Text, about, func(s *session, r R) any { return stamp(s.view.WallAt(of(r))) }}
}

// object is what is a list or a map, as JSON; NULL where it is nil.
func object[R any, V any](name, about string, of func(R) V) field[R] {
	return field[R]{name, Text, about, func(_ *session, r R) any { return jsonText(of(r)) }}
}

// stamp writes a time as SQLite's datetime() does, with milliseconds: so the two compare.
func stamp(ns int64) any {
	if ns == 0 {
		return nil
	}
	return time.Unix(0, ns).UTC().Format("2006-01-02 15:04:05.000")
}

func jsonText(v any) any {
	raw, err := json.Marshal(v)
	if err != nil || string(raw) == "null" {
		return nil
	}
	return string(raw)
}

// define makes a table known to a connection, as a virtual table over the session's view.
func define(c *sqlite3.Conn, s *session, t *Table) error {
	connect := func(c *sqlite3.Conn, _, _, _ string, _ ...string) (*module, error) {
		if err := c.DeclareVTab(t.declaration()); err != nil {
			return nil, err
		}
		return &module{s, t}, c.VTabConfig(sqlite3.VTAB_INNOCUOUS)
	}
	if err := sqlite3.CreateModule(c, t.Name, connect, connect); err != nil {
		return err
	}
	return c.Exec("CREATE VIRTUAL TABLE " + t.Name + " USING " + t.Name)
}

// declaration has no rowid, mostly: where the planner looks up several values it
// tells rows apart by their key. But then it counts the key among the columns that
// a statement uses, and a table that is tallied must know better.
func (t *Table) declaration() string {
	var b strings.Builder
	b.WriteString("CREATE TABLE x(")
	for _, c := range t.Columns {
		fmt.Fprintf(&b, "%s %s, ", c.Name, c.Kind)
	}
	if t.tallied < 0 {
		fmt.Fprintf(&b, "PRIMARY KEY(%s)) WITHOUT ROWID", strings.Join(t.Key, ","))
		return b.String()
	}
	return strings.TrimSuffix(b.String(), ", ") + ")"
}

// module is a table on a connection.
type module struct {
	s *session
	t *Table
}

// BestIndex chooses a path. What it takes is checked once more by SQLite, so a
// path may give too much, never too little.
func (m *module) BestIndex(x *sqlite3.IndexInfo) error {
	for i, on := range m.t.Lookup {
		for j, c := range x.Constraint {
			if !c.Usable || c.Op != sqlite3.INDEX_CONSTRAINT_EQ || c.Column < 0 || m.t.Columns[c.Column].Name != on || x.Collation(j) != "BINARY" {
				continue
			}
			x.ConstraintUsage[j].ArgvIndex = 1
			x.IdxNum, x.EstimatedCost, x.EstimatedRows = i+1, 20, 10
			if len(m.t.Key) == 1 && m.t.Key[0] == on {
				x.EstimatedCost, x.EstimatedRows, x.IdxFlags = 2, 1, sqlite3.INDEX_SCAN_UNIQUE
			}
			x.IdxStr = on
			return nil
		}
	}
	x.EstimatedCost, x.EstimatedRows = float64(m.t.size)*2, m.t.size
	if m.t.tallied >= 0 && x.ColumnsUsed&^(1<<m.t.tallied) == 0 {
		x.IdxNum, x.EstimatedCost = tallyPath, float64(m.t.size)
		x.OrderByConsumed = len(x.OrderBy) == 1 && x.OrderBy[0].Column == m.t.tallied && !x.OrderBy[0].Desc
	}
	return nil
}

func (m *module) Open() (sqlite3.VTabCursor, error) { return &cursor{m: m}, nil }

// cursor walks a table once or, in a join, again and again.
type cursor struct {
	m     *module
	rows  *source
	ended bool
}

func (c *cursor) Filter(path int, _ string, arg ...sqlite3.Value) error {
	if err := c.Close(); err != nil {
		return err
	}
	at := ""
	if len(arg) > 0 {
		if c.ended = arg[0].Type() == sqlite3.NULL; c.ended {
			return nil // equal to nothing
		}
		at = arg[0].Text()
	}
	if err := c.m.s.sound(func() { c.rows = c.m.t.open(c.m.s, path, at) }); err != nil {
		return err
	}
	c.m.s.open[c.rows] = struct{}{}
	return c.Next()
}

func (c *cursor) Next() error {
	return c.m.s.sound(func() { c.ended = !c.rows.next() })
}

func (c *cursor) EOF() bool { return c.ended }

func (c *cursor) Column(ctx sqlite3.Context, n int) error {
	var value any
	if err := c.m.s.sound(func() { value = c.rows.value(n) }); err != nil {
		return err
	}
	switch v := value.(type) {
	case string:
		ctx.ResultText(v)
	case int64:
		ctx.ResultInt64(v)
	default:
		ctx.ResultNull()
	}
	return nil
}

// RowID is asked for of tallied tables alone: the others have none.
func (c *cursor) RowID() (int64, error) {
	if c.m.t.tallied < 0 {
		return 0, nil
	}
	return c.rows.id(), nil
}

func (c *cursor) Close() error {
	if c.rows != nil {
		c.rows.close()
		delete(c.m.s.open, c.rows)
		c.rows = nil
	}
	return nil
}
