package tryit

import (
	"context"
	"slices"
	"time"

	"github.com/akfldk1028/stoker/handlers/internal/api"
	"github.com/akfldk1028/stoker/handlers/internal/auth"
	"github.com/akfldk1028/stoker/handlers/internal/presign"
	"github.com/akfldk1028/stoker/handlers/internal/resource"
	"github.com/akfldk1028/stoker/internal/objects"
	"github.com/akfldk1028/stoker/queue"
)

// Handlers serves the routes. Its fields must not change after the first request.
type Handlers struct {
	Queue   *queue.Queue
	Objects *objects.Store
	Auth    *auth.Authenticator
	URLs    *presign.Signer
	Records *resource.Records

	Background context.Context // bounds uploads, which outlast a request's deadline
	Transfer   time.Duration   // the timeout of an upload
}

// Routes returns the routes. Each file declares its routes above their handlers.
func (s *Handlers) Routes() []api.Route {
	return slices.Concat(s.userRoutes(), s.uploadRoutes(), s.progressRoutes())
}
