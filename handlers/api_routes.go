package handlers

//go:generate go test -run ^TestOpenAPI_IsMadeOfTheTable$ . -update

import (
	"reflect"
	"slices"
	"sync"

	"github.com/akfldk1028/stoker/fsm"
)

// route is one line of the API: what is called, by whom, with what and for what. Its types and its words are also what openapi.json
// is made of (go generate), so that nothing is written down twice.
type route struct {
	method, path string
	who          who
	status       int // of success
	spec
	in, out reflect.Type
	handle  func(*Server, *call) (any, error)
}

// spec is what a line says besides its types.
type spec struct {
	id      string // what generated clients call it
	summary string
	about   string // more than the summary
	example string // of a body, as JSON
	answer  string // an example of the answer's data, as JSON; of a stream its beginning
	returns string // what the answer is, where that is not the summary
	media   string // of an answer that is no envelope
	answers []any  // what Out may be, when it is not one type

	refuses []fsm.Code // that calls of its kind are not refused with otherwise

	keyed  bool // takes an Idempotency-Key
	reads  bool // the replicated state, as ?consistency= and X-Stoker-Index ask for it
	waits  bool // for the log, and is one of those whose number is bounded; never an operator's: who sees to it that there is less to do must get in
	noted  bool // in the audit log, though it is a look: it shows all there is
	signed bool // opens with a signed URL, too, see authenticateStream
	strict bool // refuses members that it does not know: a misspelled limit must not be the default one
}

// on makes a line of the API of a handler, which gets In checked and returns what stands in the envelope. In is the body, or holds
// path and query parameters (tagged so) and the body as Body.
func on[In, Out any](method, path string, who who, status int, handle func(*Server, *call, In) (Out, error), says *spec) route {
	return lineOf(method, path, who, status, handle, says)
}

// onView is on for a handler that reads the replicated state. It gets the view that the client asked for, see [call.view].
func onView[In, Out any](method, path string, who who, status int, handle func(*Server, *call, *fsm.View, In) (Out, error), says *spec) route {
	says.reads = true
	return lineOf(method, path, who, status, handle, says)
}

// lineOf calls the handler by reflection: a function of its own for each pair of types made the binary half a megabyte larger, and
// this costs less than a thousandth of a request.
func lineOf(method, path string, who who, status int, handler any, says *spec) route {
	f := reflect.ValueOf(handler)
	in, out := f.Type().In(f.Type().NumIn()-1), f.Type().Out(0)
	views := f.Type().In(2) == reflect.TypeFor[*fsm.View]()
	plan := sync.OnceValue(func() *input { return inputOf(in, path, says.strict) })
	return route{method: method, path: path, who: who, status: status, spec: *says, in: in, out: out, handle: func(s *Server, c *call) (any, error) {
		into := reflect.New(in).Elem()
		if err := plan().read(c, into); err != nil {
			return nil, err
		}
		args := append(make([]reflect.Value, 0, 4), reflect.ValueOf(s), reflect.ValueOf(c))
		if views {
			v, err := c.view()
			if err != nil {
				return nil, err
			}
			args = append(args, reflect.ValueOf(v))
		}
		answer := f.Call(append(args, into))
		err, _ := answer[1].Interface().(error)
		return answer[0].Interface(), err
	}}
}

const pathSignIn = "/auth/anon"

// signsIn reports whether the route may make a user. Those have limits of their own.
func (r route) signsIn() bool { return r.path == pathSignIn || r.path == pathSignInWith }

// nothing is the In of a call that says no more than its path.
type nothing struct{}

// at is the In of a call under the path's one parameter.
type at[ID any] struct {
	ID ID `path:"*"`
}

// with is the In of one that has a body, too.
type with[ID, Body any] struct {
	ID   ID `path:"*"`
	Body Body
}

// routes is the whole API but for the objects (see Server.router). Each subject's part stands in its own file, above its handlers.
var routes = slices.Concat(
	authRoutes, accountRoutes, linkRoutes, leaveRoutes, paymentRoutes, ruleRoutes, jobRoutes,
	queueRoutes,
	sessionRoutes, statusRoutes, historyRoutes, settingsRoutes, userRoutes, importRoutes, cellRoutes, adminJobRoutes, adminQueueRoutes, workerRoutes,
	tailRoutes, tokenRoutes, keyRoutes, secretRoutes, certificateRoutes, auditRoutes, backupRoutes, sqlRoutes,
	webhookRoutes, objectRoutes, memberRoutes,
	nodeRoutes,
)
