package handlers

import (
	"bufio"
	"context"
	"errors"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/internal/query"
)

var sqlRoutes = []route{
	on("POST", "/admin/sql", adminRead, 200, (*Server).adminSQL, &spec{
		id: "adminSQL", summary: "Ask the replicated state in SQL", reads: true,
		about: "One SELECT, WITH, VALUES or EXPLAIN in SQLite's SQL, over one state; nothing can be changed. `SELECT * FROM " +
			"schema` lists the tables and columns. At most two statements are worked on at once on a node. What is asked " +
			"stands in the audit log.",
		example: `{"sql": "SELECT status, count(*) FROM jobs_log GROUP BY status"}`,
		returns: "A JSON value a line. First {columns, index}; then each row as an array (a blob is {base64}); last {end: {rows, " +
			"rows_read, truncated, took_ms}}, or {error: {code, message}} where it broke off. An answer without its last line" +
			" is not whole.",
		media: "application/x-ndjson",
	}),
	on("GET", "/admin/sql/export", adminRead, 200, (*Server).adminExport, &spec{
		id: "adminExport", summary: "Stream all tables of one state", reads: true, noted: true,
		about: "What `stoker export --sqlite FILE` makes a file of. The tables are those of /admin/sql.",
		returns: "A JSON value a line. First {epoch, index, tables: [{name, key, columns: [{name, type}]}]}; then of each table " +
			"{table: name} and its rows, each an array; last {end: {rows, rows_read, truncated, took_ms}}, or {error: {code, " +
			"message}} where it broke off.",
		media: "application/x-ndjson",
	}),
}

// The codes of statements.
const (
	sqlError    fsm.Code = "SQL_ERROR"     // it is no SQL, or of tables that there are not
	sqlReadOnly fsm.Code = "SQL_READ_ONLY" // it would change something
	sqlLimit    fsm.Code = "SQL_LIMIT"     // it took more than a statement may
)

var codeOf = map[query.FaultKind]fsm.Code{query.Wrong: sqlError, query.ReadOnly: sqlReadOnly, query.TooMuch: sqlLimit}

// retrySQL is what somebody is told who finds the places taken, in seconds.
const retrySQL = 2

// adminSQL answers a statement, a row a line. What is wrong with it by the time of
// its first row is answered as everywhere; later an error takes the last line's place.
func (s *Server) adminSQL(c *call, in client.SQLRequest) (none sent, err error) {
	var f flaws
	f.unless(strings.TrimSpace(in.SQL) != "" && len(in.SQL) <= query.MaxSQL, "sql", "must have 1 to %d bytes", query.MaxSQL)
	f.unless(in.Timeout > 0, "timeout_s", "must be more than 0 and at most %v", query.MaxTimeout.Seconds())
	if err := f.refusal(); err != nil {
		return none, err
	}
	c.detail = clip(in.SQL)
	began, timeout := time.Now(), time.Duration(in.Timeout*float64(time.Second))
	ctx, v, done, err := c.beginQuery(timeout)
	if err != nil {
		return none, err
	}
	rows, err := query.Open(ctx, v, s.shelves(), c.admin, in.SQL, timeout)
	if err != nil {
		done()
		return none, sqlRefusal(err)
	}
	row, more, err := rows.Next()
	if err != nil {
		rows.Close()
		done()
		return none, sqlRefusal(err)
	}
	head := client.SQLRows{Columns: rows.Columns(), Index: v.Index()}
	c.lines(func(w *lineWriter) error {
		defer done()
		defer rows.Close()
		var err error // the handler's own may be read by now
		end := client.SQLEnd{}
		if err := w.line(head); err != nil {
			return err
		}
		for ; more; row, more, err = rows.Next() {
			if end.Truncated = end.Rows == in.MaxRows; end.Truncated {
				break
			}
			if err := w.row(row); err != nil {
				return err
			}
			end.Rows++
		}
		if err != nil {
			return sqlRefusal(err)
		}
		end.Read, end.TookMS = rows.Visited(), float64(time.Since(began).Microseconds())/1000
		return w.line(map[string]any{"end": end})
	})
	return none, nil
}

// adminExport streams all tables of one state: a head, then for each table a line with its name, and its rows.
func (s *Server) adminExport(c *call, _ nothing) (none sent, err error) {
	ctx, v, done, err := c.beginQuery(s.cfg.Transfer)
	if err != nil {
		return none, err
	}
	head := client.SQLExport{Epoch: v.Epoch(), Index: v.Index()}
	for _, t := range query.Tables {
		e := client.SQLTable{Name: t.Name, Key: t.Key}
		for _, col := range t.Columns {
			e.Columns = append(e.Columns, client.SQLColumn{Name: col.Name, Type: string(col.Kind)})
		}
		head.Tables = append(head.Tables, e)
	}
	began, secrets := time.Now(), c.admin
	c.lines(func(w *lineWriter) error {
		defer done()
		if err := w.line(head); err != nil {
			return err
		}
		end := client.SQLEnd{}
		for _, t := range query.Tables {
			if err := w.line(map[string]string{"table": t.Name}); err != nil {
				return err
			}
			if err := t.Rows(ctx, v, s.shelves(), secrets, func(row []any) error { end.Rows++; return w.row(row) }); err != nil {
				return fromArchive(err)
			}
		}
		end.Read, end.TookMS = int64(end.Rows), float64(time.Since(began).Microseconds())/1000
		return w.line(map[string]any{"end": end})
	})
	return none, nil
}

// shelves is the archive as statements read it.
func (s *Server) shelves() query.Archive {
	return query.Archive{Jobs: s.archive.Jobs, Bookings: s.archive.Bookings}
}

// pin is view for an answer that outlives the call: whoever sends it closes it.
func (c *call) pin() (*fsm.View, error) {
	how, err := c.consistency()
	if err != nil {
		return nil, err
	}
	v, err := c.s.node.Read(c, how)
	if err != nil {
		return nil, err
	}
	c.token = tokenText(v.Epoch(), v.Index())
	return v, nil
}

// beginQuery takes a place at the desk, a view and a deadline for an answer that outlives the call. done gives them back.
func (c *call) beginQuery(timeout time.Duration) (ctx context.Context, v *fsm.View, done func(), err error) {
	leave, err := c.s.desk.Enter(c)
	if errors.Is(err, query.ErrBusy) {
		r := fsm.Refuse(rateLimited, "this node works on as many statements as it may; try again, or ask another node")
		r.RetryAfter, err = retrySQL, r
	}
	if err != nil {
		return nil, nil, nil, err
	}
	if v, err = c.pin(); err != nil {
		leave()
		return nil, nil, nil, err
	}
	ctx, cancel := context.WithTimeout(c.s.parked, timeout)
	return ctx, v, func() { cancel(); v.Close(); leave() }, nil
}

// sqlRefusal makes a refusal of what is wrong with a statement.
func sqlRefusal(err error) error {
	if f, ok := errors.AsType[*query.Fault](err); ok {
		return fsm.Refuse(codeOf[f.Kind], "%s", f.Message)
	}
	return fromArchive(err)
}

// lines answers with one JSON value a line, as send writes them. An error of send
// takes the place of the last line.
func (c *call) lines(send func(*lineWriter) error) {
	conn, log, id := c.http.Conn(), c.s.log, c.id
	c.streams("application/x-ndjson")
	c.http.SetBodyStreamWriter(func(w *bufio.Writer) {
		// From here on only conn and w may be touched: the request is over.
		to := &lineWriter{conn: conn, to: w}
		err := send(to)
		if err == nil || to.broken {
			return // who is gone needs no last line
		}
		r, foreseen := refusalOf(err)
		if !foreseen {
			log.Error("an answer broke off", keyRequest, id, keyError, err)
		}
		to.line(map[string]any{"error": errorOf(r)})
	})
}

// lineWriter writes lines, and gives the other side time anew for each.
type lineWriter struct {
	conn   net.Conn
	to     *bufio.Writer
	lines  int
	broken bool // the other side takes no more
}

// deadlineEvery is how many lines share a deadline: setting one is a system call.
const deadlineEvery = 64

func (w *lineWriter) line(v any) error {
	raw, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if w.lines%deadlineEvery == 0 {
		err = w.conn.SetWriteDeadline(time.Now().Add(streamWrite))
	}
	w.lines++
	if err == nil {
		_, err = w.to.Write(append(raw, '\n'))
	}
	w.broken = err != nil
	return err
}

// row writes a row. What JSON has no word for is said in others: a blob as
// {"base64": …}, an infinite number as text.
func (w *lineWriter) row(row []any) error {
	out := make([]any, len(row))
	for i, v := range row {
		switch v := v.(type) {
		case []byte:
			out[i] = map[string][]byte{"base64": v}
		case string:
			out[i] = strings.ToValidUTF8(v, "\ufffd")
		case float64:
			out[i] = floatJSON(v)
		default:
			out[i] = v
		}
	}
	return w.line(out)
}

// floatJSON writes a number so that whoever reads it sees that it is no integer.
func floatJSON(v float64) any {
	text := strconv.FormatFloat(v, 'g', -1, 64)
	switch {
	case math.IsInf(v, 0):
		return text // +Inf, -Inf
	case !strings.ContainsAny(text, ".e"):
		text += ".0"
	}
	return jsontext.Value(text)
}
