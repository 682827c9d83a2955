package drive

import (
	"context"
	"encoding/json"
	"log"
	"os"
)

// Server is one server of a peer.
type Server struct {
	Name, Dir    string
	Client, Peer string   // addresses that clients and other servers reach it at
	Cluster      []string // name=address of all servers, for servers
	Kind         string   `json:",omitempty"` // which variant of the peer it is
	TempDir      string   `json:",omitempty"` // for data that cannot be in Dir; empty: the system's default
	S3           string   `json:",omitempty"` // address of the S3 server that stores the images
}

// Load is what a peer's clients are to do.
type Load struct {
	Nodes   []string // addresses for clients
	Clients int
	Rate    float64 // as in Loop
	Span    Span
	Items   int    // that there is to be work for
	Kind    string `json:",omitempty"`
}

// Task is the argument of a peer's program, as JSON: one of the two.
type Task struct {
	Server *Server
	Load   *Load
}

func (t Task) String() string {
	text, _ := json.Marshal(t) // the program refuses an empty one
	return string(text)
}

// Peer is the main function of a peer's program. That is one of its servers, or its clients, which print what was measured as JSON.
// kind is the variant if the task names none.
func Peer(kind string, serve func(Server) error, load func(context.Context, Load) (Row, error)) {
	task := Task{&Server{Kind: kind}, &Load{Kind: kind}}
	err := json.Unmarshal([]byte(os.Args[1]), &task)
	switch {
	case err != nil:
	case task.Server != nil:
		err = serve(*task.Server)
	default:
		var row Row
		if row, err = load(context.Background(), *task.Load); err == nil {
			err = json.NewEncoder(os.Stdout).Encode(row)
		}
	}
	if err != nil {
		log.Fatal(err)
	}
}
