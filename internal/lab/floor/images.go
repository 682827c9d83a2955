package floor

import (
	"crypto/md5"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"

	"github.com/valyala/fasthttp"
	"golang.org/x/sync/errgroup"
)

const imagePrefix = "/images/"

// imageStore keeps each image in a file of one directory.
type imageStore struct {
	dir   *os.File
	peers []*fasthttp.HostClient
}

func openImageStore(dir string, peers []string, config *tls.Config) (*imageStore, error) {
	file, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	store := &imageStore{dir: file}
	for _, address := range peers {
		store.peers = append(store.peers, &fasthttp.HostClient{Addr: address, IsTLS: true, TLSConfig: config})
	}
	return store, nil
}

// upload stores an image on all nodes.
func (s *imageStore) upload(c *fasthttp.RequestCtx) error {
	name, body := imageName(c), c.PostBody()
	var copies errgroup.Group
	copies.Go(func() error { return s.write(name, body) })
	for _, peer := range s.peers {
		copies.Go(func() error { return sendCopy(peer, name, body) })
	}
	c.Response.Header.Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(body)))
	c.Response.Header.Set("X-Sha256", fmt.Sprintf("%x", sha256.Sum256(body)))
	return copies.Wait()
}

func (s *imageStore) receiveCopy(c *fasthttp.RequestCtx) error {
	return s.write(imageName(c), c.PostBody())
}

func (s *imageStore) download(c *fasthttp.RequestCtx) error {
	file, err := os.Open(filepath.Join(s.dir.Name(), imageName(c)))
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err != nil {
		return errors.Join(err, file.Close())
	}
	c.SetBodyStream(file, int(info.Size())) // closes the file
	return nil
}

// write returns when the file and its name are on the disk.
func (s *imageStore) write(name string, body []byte) error {
	file, err := os.OpenFile(filepath.Join(s.dir.Name(), name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(body)
	return errors.Join(err, file.Sync(), file.Close(), s.dir.Sync())
}

func sendCopy(peer *fasthttp.HostClient, name string, body []byte) error {
	var request fasthttp.Request
	var response fasthttp.Response
	request.Header.SetMethod(fasthttp.MethodPut)
	request.SetRequestURI("https://" + peer.Addr + imagePrefix + name)
	request.SetBodyRaw(body)
	if err := peer.Do(&request, &response); err != nil {
		return fmt.Errorf("copy to %s: %w", peer.Addr, err)
	}
	if response.StatusCode() != fasthttp.StatusOK {
		return fmt.Errorf("copy to %s: %s", peer.Addr, response.Body())
	}
	return nil
}

func imageName(c *fasthttp.RequestCtx) string { return path.Base(string(c.Path())) }
