package jobbench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/internal/cli/local"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

const (
	nodeCount    = 3 // also the number of copies
	photosPerJob = 4

	transferTimeout = time.Minute
)

// workload is the size of the load.
type workload struct {
	photoSize       int
	phones, workers int
}

func newWorkload(size string, phones, workers int) (workload, error) {
	if phones < nodeCount || workers < nodeCount {
		return workload{}, fmt.Errorf("--phones and --workers must be at least %d, one per node", nodeCount)
	}
	photoSize, err := parseSize(size)
	if err != nil {
		return workload{}, fmt.Errorf("--size: %w", err)
	}
	return workload{photoSize, phones, workers}, nil
}

// load is the phones and workers of one system.
type load struct {
	system    *system
	transfers *fasthttp.Client
	phones    []*device
	execution []byte

	// ctx is canceled with a worker's error, which the phones then return.
	ctx     context.Context
	cancel  context.CancelCauseFunc
	workers sync.WaitGroup

	reported sync.Map     // job ID to a channel that receives once per reported item
	jobs     atomic.Int64 // finished, with their downloads
	uploaded atomic.Int64 // acknowledged bytes
}

// device is the state of one phone or worker.
type device struct {
	node           int
	token          string
	photo, preview imageBuffer
	response       fasthttp.Response // reused, to keep its buffer
}

// startLoad starts the workers. The caller must call close, which also stops the system.
func startLoad(ctx context.Context, sys *system, w workload) (*load, error) {
	photo, photoErr := newImageBuffer(w.photoSize)
	preview, previewErr := newImageBuffer(previewSize)
	execution, encodeErr := json.Marshal(client.Execution{Concepts: rig.White})
	if err := errors.Join(photoErr, previewErr, encodeErr); err != nil {
		return nil, err
	}
	l := &load{system: sys, execution: execution, transfers: &fasthttp.Client{
		ReadTimeout: transferTimeout, WriteTimeout: transferTimeout, MaxConnsPerHost: w.phones + w.workers,
		MaxIdemponentCallAttempts: 1, NoDefaultUserAgentHeader: true, DisablePathNormalizing: true,
	}}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	newDevice := func(i int, token string) *device {
		return &device{node: i % nodeCount, token: token, photo: slices.Clone(photo), preview: slices.Clone(preview)}
	}
	for i := range w.phones {
		l.phones = append(l.phones, newDevice(i, sys.userTokens[i]))
	}
	for i := range w.workers {
		worker := newDevice(i, sys.workerToken)
		poll := fmt.Appendf(nil, `{"worker_id":"bench-%d","max_items":%d,"wait_s":30}`, i, photosPerJob)
		l.workers.Go(func() {
			for l.ctx.Err() == nil {
				if err := l.processLease(worker, poll); err != nil {
					l.cancel(fmt.Errorf("worker: %w", err))
				}
			}
		})
	}
	return l, nil
}

// close stops the system, which ends the workers' long polls, and waits for the workers.
func (l *load) close() error {
	l.cancel(nil)
	err := l.system.stop()
	l.workers.Wait()
	l.transfers.CloseIdleConnections()
	return err
}

// runPhones has each of the first n phones run one job, and then more while more returns true.
func (l *load) runPhones(n int, more func() bool) error {
	return local.Parallel(l.ctx, n, n, func(ctx context.Context, i int) error {
		for {
			if err := l.runJob(ctx, l.phones[i]); err != nil {
				return err
			}
			l.jobs.Add(1)
			if !more() {
				return nil
			}
		}
	})
}

// runJob is the phone's part of a job.
func (l *load) runJob(ctx context.Context, phone *device) error {
	api := l.system.api
	var ticket client.Ticket
	if err := api.Call(phone.node, "POST", "/jobs", phone.token, rig.Order(photosPerJob), &ticket); err != nil {
		return err
	}
	id, path := ticket.JobID, "/jobs/"+ticket.JobID
	for _, to := range ticket.PresignedURLs {
		if err := l.upload(phone, to.URL, phone.photo.stamp(imageName(id, to.Idx, "photo"))); err != nil {
			return err
		}
	}
	if _, err := api.Exchange(phone.node, "POST", path+"/confirm-upload", phone.token, nil); err != nil {
		return err
	}
	reported := make(chan struct{}, photosPerJob)
	l.reported.Store(id, reported)
	defer l.reported.Delete(id)
	if _, err := api.Exchange(phone.node, "POST", path+"/execute", phone.token, l.execution); err != nil {
		return err
	}
	for range photosPerJob {
		select {
		case <-reported:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return l.downloadResults(phone, id)
}

func (l *load) downloadResults(phone *device, id string) error {
	var response client.JobAnswer
	if err := l.system.api.Call(phone.node, "GET", "/jobs/"+id, phone.token, nil, &response); err != nil {
		return err
	}
	job := response.Job
	if job.Status != client.Done || len(job.DownloadURLs) != photosPerJob {
		return fmt.Errorf("job %s is %s with %d results after all its items were reported", id, job.Status, len(job.DownloadURLs))
	}
	for _, from := range job.DownloadURLs {
		if err := l.download(phone, from.PreviewURL, phone.preview, imageName(id, from.Idx, "preview")); err != nil {
			return err
		}
		if err := l.download(phone, from.OutputURL, phone.photo, imageName(id, from.Idx, "result")); err != nil {
			return err
		}
	}
	return nil
}

// processLease waits for a lease, processes its items and reports them together.
func (l *load) processLease(worker *device, poll []byte) error {
	response, err := l.system.api.Exchange(worker.node, "POST", "/queue/lease", worker.token, poll)
	if err != nil || len(response) == 0 {
		return err
	}
	var envelope struct{ Data client.Grant }
	if err := json.Unmarshal(response, &envelope); err != nil {
		return err
	}
	lease := envelope.Data
	var results []client.ItemResult
	for _, item := range lease.Items {
		if err := l.processItem(worker, lease.JobID, item); err != nil {
			return err
		}
		results = append(results, client.ItemResult{Idx: item.Idx, Status: client.Done, OutputKey: item.OutputKey, PreviewKey: item.PreviewKey})
	}
	report, err := json.Marshal(map[string]any{"results": results})
	if err != nil {
		return err
	}
	if _, err := l.system.api.Exchange(worker.node, "POST", "/queue/leases/"+lease.LeaseID+"/results", worker.token, report); err != nil {
		return err
	}
	reported, found := l.reported.Load(lease.JobID)
	if !found {
		return fmt.Errorf("job %s was leased although no phone waits for it", lease.JobID)
	}
	for range results {
		select {
		case reported.(chan struct{}) <- struct{}{}:
		default:
			return fmt.Errorf("an item of job %s was leased twice", lease.JobID)
		}
	}
	return nil
}

func (l *load) processItem(worker *device, job string, item client.GrantItem) error {
	if err := l.download(worker, item.InputURL, worker.photo, imageName(job, item.Idx, "photo")); err != nil {
		return err
	}
	if err := l.upload(worker, item.OutputURL, worker.photo.stamp(imageName(job, item.Idx, "result"))); err != nil {
		return err
	}
	return l.upload(worker, item.PreviewURL, worker.preview.stamp(imageName(job, item.Idx, "preview")))
}

func imageName(job string, idx int, role string) string {
	return fmt.Sprintf("%s %d of job %s", role, idx, job)
}

func (l *load) upload(by *device, url string, image []byte) error {
	err := l.transfer(by, fasthttp.MethodPut, url, image)
	if err == nil {
		l.uploaded.Add(int64(len(image)))
	}
	return err
}

// download fetches an image and compares it with what was uploaded under its name.
func (l *load) download(by *device, url string, buffer imageBuffer, name string) error {
	if err := l.transfer(by, fasthttp.MethodGet, url, nil); err != nil {
		return err
	}
	if got := by.response.Body(); !bytes.Equal(got, buffer.stamp(name)) {
		return fmt.Errorf("%s differs from its upload (%d bytes downloaded, %d uploaded)", name, len(got), len(buffer))
	}
	return nil
}

func (l *load) transfer(by *device, method, url string, body []byte) error {
	request := fasthttp.AcquireRequest()
	defer fasthttp.ReleaseRequest(request)
	request.SetRequestURI(url)
	request.Header.SetMethod(method)
	if body != nil {
		request.Header.SetContentType("image/jpeg")
		request.SetBodyRaw(body)
	}
	if err := l.transfers.Do(request, &by.response); err != nil {
		return fmt.Errorf("%s %s: %w", method, request.URI().Path(), err)
	}
	if status := by.response.StatusCode(); status != fasthttp.StatusOK {
		return fmt.Errorf("%s %s: %d: %.400s", method, request.URI().Path(), status, by.response.Body())
	}
	return nil
}
