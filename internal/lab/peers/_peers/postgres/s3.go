package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/url"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

// objectStore signs URLs for the bucket "pictures" with the access key "bench".
type objectStore struct {
	host   string
	secret []byte
	keys   sync.Map // signing keys by date
}

func newObjectStore(host string, secret []byte) *objectStore {
	return &objectStore{host: host, secret: secret}
}

// presign returns a URL with AWS Signature Version 4.
func (s *objectStore) presign(method, folder string, of *answer, idx int) string {
	now := time.Now().UTC().Format("20060102T150405Z")
	date := now[:8]
	path := fmt.Sprintf("/pictures/%s/%s/%s-%d.jpg", folder, of.UserID, of.JobID, idx) // a directory per job would cost a write
	scope := date + "/us-east-1/s3/aws4_request"
	query := "X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=bench%2F" + url.QueryEscape(scope) +
		"&X-Amz-Date=" + now + "&X-Amz-Expires=3600&X-Amz-SignedHeaders=host"
	sum := sha256.Sum256([]byte(method + "\n" + path + "\n" + query + "\nhost:" + s.host + "\n\nhost\nUNSIGNED-PAYLOAD"))
	signature := sign(s.signingKey(date), fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", now, scope, sum[:]))
	return fmt.Sprintf("http://%s%s?%s&X-Amz-Signature=%x", s.host, path, query, signature)
}

// head returns an error unless the object exists.
func (s *objectStore) head(folder string, of *answer, idx int) error {
	var request fasthttp.Request
	var response fasthttp.Response
	request.Header.SetMethod(fasthttp.MethodHead)
	request.SetRequestURI(s.presign(fasthttp.MethodHead, folder, of, idx))
	if err := fasthttp.Do(&request, &response); err != nil {
		return err
	}
	if status := response.StatusCode(); status != fasthttp.StatusOK {
		return fmt.Errorf("HEAD %s: %d", request.URI().Path(), status)
	}
	return nil
}

func (s *objectStore) signingKey(date string) []byte {
	if key, ok := s.keys.Load(date); ok {
		return key.([]byte)
	}
	key := append([]byte("AWS4"), s.secret...)
	for _, part := range []string{date, "us-east-1", "s3", "aws4_request"} {
		key = sign(key, part)
	}
	s.keys.Store(date, key)
	return key
}

func sign(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}
