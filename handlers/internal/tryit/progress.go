package tryit

import (
	"context"
	"time"

	"github.com/akfldk1028/stoker/client"
	"github.com/akfldk1028/stoker/fsm"
	"github.com/akfldk1028/stoker/handlers/internal/api"
	"github.com/akfldk1028/stoker/handlers/internal/resource"
)

// progressTimeout bounds the query to the leader.
const progressTimeout = time.Second

func (s *Handlers) progressRoutes() []api.Route {
	return []api.Route{
		api.On("GET", "/admin/jobs/{id}/progress", api.AdminRead, 200, s.jobProgress, &api.Spec{
			ID: "adminJobProgress", Summary: "Get the percentage and stage of a job's running items", Reads: true,
			Description:     "Progress is held in the leader's memory. After a failover, it is 0 until the next heartbeat.",
			ResponseExample: `{"items": [{"idx": 0, "percent": 40, "stage": "denoising"}]}`,
		}),
	}
}

func (s *Handlers) jobProgress(c *api.Call, in api.PathID[resource.JobID]) (client.ProgressEvent, error) {
	out := client.ProgressEvent{Items: []client.ItemProgress{}}
	job, err := s.Records.AnyJob(c, in.ID)
	if err != nil || job.Status != fsm.Running {
		return out, err
	}
	ctx, cancel := context.WithTimeout(c, progressTimeout)
	defer cancel()
	progress, _ := s.Queue.CurrentProgress(ctx, job.ID) // empty if there is no leader
	for _, item := range job.Items() {
		if item.Status == fsm.Running {
			out.Items = append(out.Items, client.ItemProgress{Idx: item.Idx, Percent: progress.Items[item.Idx], Stage: progress.Stages[item.Idx]})
		}
	}
	return out, nil
}
