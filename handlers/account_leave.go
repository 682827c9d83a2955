package handlers

import (
	"io"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
)

const (
	mediaZip = "application/zip"

	aboutDownload = "The file is made in the background and kept for two days. If it is not ready within seconds the answer is 202, " +
		"with Retry-After and what POST answers."
	aboutExport   = "For a browser or a download manager: the URL needs no header, and serves ranges. It waits some seconds for the file."
	exampleExport = `{"ready": false, "url": "", "bytes": 0, "requested_at": "2025-01-02T03:04:05.678Z", "expires_at": "2025-01-04T03:04:05.678Z"}`
)

var leaveRoutes = []route{
	on("DELETE", "/me", user, 200, (*Server).deleteMe, &spec{
		id: "deleteMe", summary: "Delete the caller's account, after a waiting time", keyed: true, waits: true,
		about:  "Its tokens are refused from now on (ACCOUNT_DELETED). Any sign-in during the waiting time keeps the account, also one by its device_hash.",
		answer: `{"state": "waiting", "at": "2025-01-16T03:04:05.678Z"}`,
	}),
	on("GET", "/me/export", user, 200, (*Server).downloadExport, &spec{
		id: "downloadExport", summary: "All that is kept of the caller, as a ZIP file", about: aboutDownload, media: mediaZip,
		refuses: []fsm.Code{fsm.FeatureLevel, outcomeUnknown, storageFull},
	}),
	on("POST", "/me/export", user, 200, (*Server).requestExport, &spec{
		id: "requestExport", summary: "A URL of the caller's ZIP file", about: aboutExport, waits: true,
		example: `{"fresh": false}`, answer: exampleExport,
	}),
	on("POST", "/admin/users/{id}/delete", admin, 200, (*Server).adminDeleteUser, &spec{
		id: "adminDeleteUser", summary: "Delete an account with its aliases, or keep it", keyed: true,
		example: `{"now": true}`,
		refuses: []fsm.Code{fsm.UserMoved},
	}),
	on("GET", "/admin/users/{id}/export", admin, 200, (*Server).adminDownloadExport, &spec{
		id: "adminDownloadExport", summary: "All that is kept of a user, as a ZIP file", about: aboutDownload, media: mediaZip,
		refuses: []fsm.Code{fsm.FeatureLevel, fsm.UserMoved, outcomeUnknown, storageFull},
	}),
	on("POST", "/admin/users/{id}/export", admin, 200, (*Server).adminRequestExport, &spec{
		id: "adminRequestExport", summary: "A URL of a user's ZIP file", about: aboutExport,
		example: `{"fresh": true}`, answer: exampleExport,
		refuses: []fsm.Code{fsm.UserMoved},
	}),
}

func (s *Server) deleteMe(c *call, _ nothing) (client.Deletion, error) {
	return c.delete(fsm.DeleteUser{User: c.user, Own: true})
}

func (s *Server) adminDeleteUser(c *call, in with[userID, client.DeletionRequest]) (client.Deletion, error) {
	if in.Body.Now && in.Body.Undo {
		return client.Deletion{}, invalid("undo", "cannot go with now")
	}
	return c.delete(fsm.DeleteUser{User: string(in.ID), Now: in.Body.Now, Undo: in.Body.Undo})
}

func (c *call) delete(cmd fsm.DeleteUser) (client.Deletion, error) {
	u, err := apply(c, cmd)
	return deletionOf(c.local(), u), err
}

func deletionOf(v *fsm.View, u fsm.User) client.Deletion {
	here, _ := v.User(u.ID) // this node may be behind u
	switch {
	case u.DeleteAt != 0:
		return client.Deletion{State: "waiting", At: stampOrNone(v.WallAt(u.DeleteAt))}
	case u.Deleted == 0:
		return client.Deletion{State: "none"}
	case here.Deleted == 0 || slices.Contains(v.Erasures(), u.ID):
		return client.Deletion{State: "erasing", At: stampOrNone(u.Deleted)}
	}
	return client.Deletion{State: "done", At: stampOrNone(u.Deleted)}
}

func (s *Server) requestExport(c *call, in client.ExportRequest) (client.AccountExport, error) {
	out, _, err := c.export(c.user, in.Fresh)
	return out, err
}

func (s *Server) adminRequestExport(c *call, in with[userID, client.ExportRequest]) (client.AccountExport, error) {
	out, _, err := c.export(string(in.ID), in.Body.Fresh)
	return out, err
}

func (s *Server) downloadExport(c *call, _ nothing) (sent, error) {
	return sent{}, c.download(c.user)
}

func (s *Server) adminDownloadExport(c *call, in at[userID]) (sent, error) {
	return sent{}, c.download(string(in.ID))
}

// export asks for an account's file, and waits for it for a third of a request's time.
func (c *call) export(user string, fresh bool) (out client.AccountExport, file fsm.Object, err error) {
	e, err := apply(c, fsm.RequestExport{User: user, ID: newID("e_"), Own: c.user != "", Fresh: fresh})
	if err != nil {
		return out, file, err
	}
	for late := time.After(c.s.cfg.Timeout / 3); ; {
		v := c.s.node.View()
		file, out.Ready = v.Object(v.Bucket(), e.Key)
		out.Bytes, out.RequestedAt, out.ExpiresAt = file.Size, stamp(e.At), stamp(v.WallAt(e.Due))
		v.Close()
		if out.Ready {
			break
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-late:
			return out, file, nil
		}
	}
	signer, err := c.links().signer() // the file is on the nodes, also where pictures are outside
	if err == nil {
		out.URL, err = signer.URL("GET", e.Key, downloadLife, 0)
	}
	return out, file, err
}

func (c *call) download(user string) error {
	state, file, err := c.export(user, false)
	if err != nil {
		return err
	}
	h := &c.http.Response.Header
	if !state.Ready {
		h.Set(fasthttp.HeaderRetryAfter, strconv.Itoa(retryAfter))
		c.write(fasthttp.StatusAccepted, success, state)
		return nil
	}
	body, err := c.s.cfg.Objects.Open(file, 0, file.Size)
	if err != nil {
		return fsm.Refuse(fsm.Unavailable, "this node cannot read the file at the moment; try again, or ask another node")
	}
	c.streams(mediaZip)
	h.Set(fasthttp.HeaderContentDisposition, file.Headers["Content-Disposition"])
	c.http.SetBodyStream(longBody{body, c.http.Conn()}, int(file.Size))
	return nil
}

// longBody gives its client time anew for each piece.
type longBody struct {
	io.ReadCloser
	conn net.Conn
}

func (b longBody) Read(p []byte) (int, error) {
	if err := b.conn.SetWriteDeadline(time.Now().Add(streamWrite)); err != nil {
		return 0, err
	}
	return b.ReadCloser.Read(p)
}
