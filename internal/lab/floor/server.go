package floor

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/valyala/fasthttp"
)

const maxBodySize = 64 << 20

// Server is `stoker bench floor-server`.
type Server struct {
	HTTP        string   `name:"http" required:"" help:"Address to listen on for clients."`
	Cluster     string   `required:"" help:"Address to listen on for the other nodes."`
	Peers       []string `required:"" help:"Cluster addresses of the other nodes."`
	Certificate string   `required:"" type:"existingfile" metavar:"FILE" help:"Certificate and key that all nodes share."`
	Dir         string   `required:"" type:"path" metavar:"DIR" help:"Existing directory for the images."`
}

// Run serves until ctx is canceled.
func (s *Server) Run(ctx context.Context, _ io.Writer) error {
	config, err := loadTLSConfig(s.Certificate)
	if err != nil {
		return err
	}
	images, err := openImageStore(s.Dir, s.Peers, config)
	if err != nil {
		return err
	}
	defer images.dir.Close()
	cluster, err := tls.Listen("tcp", s.Cluster, config)
	if err != nil {
		return err
	}
	defer cluster.Close()
	public, err := net.Listen("tcp", s.HTTP)
	if err != nil {
		return err
	}
	defer public.Close()

	jobs := newJobTable("http://" + s.HTTP + imagePrefix)
	failed := make(chan error, 2)
	go func() { failed <- serve(cluster, images.receiveCopy) }()
	go func() {
		failed <- serve(public, func(c *fasthttp.RequestCtx) error {
			switch path := string(c.Path()); {
			case !strings.HasPrefix(path, imagePrefix):
				return jobs.route(c, path)
			case c.IsPut():
				return images.upload(c)
			}
			return images.download(c)
		})
	}()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return nil
	}
}

func serve(listener net.Listener, handle func(*fasthttp.RequestCtx) error) error {
	server := &fasthttp.Server{
		MaxRequestBodySize:    maxBodySize,
		NoDefaultServerHeader: true,
		Handler: func(c *fasthttp.RequestCtx) {
			if err := handle(c); err != nil {
				c.Error(fmt.Sprint("floor: ", err), fasthttp.StatusInternalServerError)
			}
		},
	}
	return server.Serve(listener)
}
