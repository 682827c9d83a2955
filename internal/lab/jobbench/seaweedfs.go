package jobbench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/akfldk1028/stoker/internal/cli/local"
	"github.com/akfldk1028/stoker/internal/lab/rig"
)

const (
	loopback = "127.0.0.1"

	// The PostgreSQL service signs its URLs for this bucket and access key.
	seaweedBucket    = "pictures"
	seaweedAccessKey = "bench"

	// seaweedReplication stores two more copies on other servers of the same rack.
	seaweedReplication = "002"
	// seaweedVolumes is high so that uploads seldom queue: a volume is locked during a synced write.
	seaweedVolumes = 32
)

// seaweedFS is one master, three volume servers, one filer and one S3 gateway.
//
// SeaweedFS 4.18 cannot be configured to sync three copies. Its S3 gateway never requests a sync,
// and a volume server does not forward ?fsync=true to the replicas (topology/store_replicate.go).
// The volume directories therefore have the sync attribute, so the kernel syncs each append. As
// with ?fsync=true, the volumes' indexes are not synced. The filer's LevelDB, which maps object
// names to volumes, is neither synced nor replicated.
type seaweedFS struct {
	program, dir string
	servers      *serverGroup

	master, filer, s3 seaweedPorts
	masterProcess     *local.Process
	volumeDirs        []string
}

type seaweedPorts struct{ http, grpc int }

// newSeaweedPorts returns free ports at SeaweedFS's usual distance. Some of its clients drop an
// explicit gRPC port from an address.
func newSeaweedPorts() (seaweedPorts, error) {
	const grpcOffset, firstEphemeralPort = 10_000, 32_768
	for range firstEphemeralPort {
		free, err := local.Anywhere(1)
		if err != nil {
			return seaweedPorts{}, err
		}
		ports := seaweedPorts{free[0].HTTP, free[0].HTTP + grpcOffset}
		if ports.grpc >= firstEphemeralPort {
			continue
		}
		if listener, err := net.Listen("tcp", local.Addr(ports.grpc)); err == nil {
			return ports, listener.Close()
		}
	}
	return seaweedPorts{}, errors.New("no free pair of ports for SeaweedFS")
}

func newSeaweedFS(program, dir string, servers *serverGroup) (*seaweedFS, error) {
	master, masterErr := newSeaweedPorts()
	filer, filerErr := newSeaweedPorts()
	s3, s3Err := newSeaweedPorts()
	store := &seaweedFS{program: program, dir: dir, servers: servers, master: master, filer: filer, s3: s3}
	return store, errors.Join(masterErr, filerErr, s3Err)
}

func (s *seaweedFS) s3Address() string { return local.Addr(s.s3.http) }

// launchVolumeServers starts the master, and launches the volume servers without waiting for them.
func (s *seaweedFS) launchVolumeServers(ctx context.Context) (err error) {
	s.masterProcess, err = s.launch("master", "master", s.master, "-ip="+loopback,
		"-mdir="+filepath.Join(s.dir, "master"), "-peers=none", "-telemetry=false", "-defaultReplication="+seaweedReplication)
	if err != nil {
		return err
	}
	if err := awaitServer(ctx, s.masterProcess, listensOn(s.master.grpc)); err != nil {
		return err
	}
	for i := range nodeCount {
		name := fmt.Sprintf("volume%d", i+1)
		data, index := filepath.Join(s.dir, name), filepath.Join(s.dir, name+"-index")
		ports, err := newSeaweedPorts()
		if err := errors.Join(err, os.Mkdir(data, 0o700), os.Mkdir(index, 0o700), setSyncAttribute(data)); err != nil {
			return err
		}
		_, err = s.launch(name, "volume", ports, "-ip="+loopback, "-master="+local.Addr(s.master.http),
			"-dir="+data, "-dir.idx="+index, "-max=100", "-minFreeSpace=0")
		if err != nil {
			return err
		}
		s.volumeDirs = append(s.volumeDirs, data)
	}
	return nil
}

// startGateway starts the filer and the S3 gateway, and creates the bucket and its volumes.
func (s *seaweedFS) startGateway(ctx context.Context, secretKey string) error {
	identities := filepath.Join(s.dir, "s3.json")
	text := fmt.Appendf(nil, `{"identities": [{"name": "bench", "actions": ["Admin", "Read", "Write", "List"],
		"credentials": [{"accessKey": %q, "secretKey": %q}]}]}`, seaweedAccessKey, secretKey)
	if err := os.WriteFile(identities, text, 0o600); err != nil {
		return err
	}
	filer, err := s.launch("filer", "filer", s.filer, "-ip="+loopback, "-master="+local.Addr(s.master.http),
		"-defaultStoreDir="+s.dir, "-localSocket="+filepath.Join(s.dir, "filer.sock"))
	if err != nil {
		return err
	}
	if err := awaitServer(ctx, filer, listensOn(s.filer.grpc)); err != nil {
		return err
	}
	gateway, err := s.launch("s3", "s3", s.s3, "-filer="+local.Addr(s.filer.http),
		"-config="+identities, "-localSocket="+filepath.Join(s.dir, "s3.sock"), "-port.iceberg=0")
	if err != nil {
		return err
	}
	if err := awaitServer(ctx, gateway, listensOn(s.s3.http)); err != nil {
		return err
	}
	s3, err := minio.New(s.s3Address(), &minio.Options{Creds: credentials.NewStaticV4(seaweedAccessKey, secretKey, ""), Region: "us-east-1"})
	if err != nil {
		return err
	}
	if err := s3.MakeBucket(ctx, seaweedBucket, minio.MakeBucketOptions{}); err != nil {
		return fmt.Errorf("creating the bucket in SeaweedFS: %w", err)
	}
	return s.createVolumes(ctx)
}

// createVolumes waits for the volume servers, and checks that every copy of each volume is synced.
func (s *seaweedFS) createVolumes(ctx context.Context) error {
	master := rig.NewWire(local.Addr(s.master.http))
	defer master.HangUp()
	grow := fmt.Sprintf("/vol/grow?collection=%s&replication=%s&count=%d", seaweedBucket, seaweedReplication, seaweedVolumes)
	err := awaitServer(ctx, s.masterProcess, func(context.Context) error {
		_, err := master.Exchange(0, "GET", grow, "", nil)
		return err
	})
	if err != nil {
		return err
	}
	for _, dir := range s.volumeDirs {
		volumes, err := filepath.Glob(filepath.Join(dir, seaweedBucket+"_*.dat"))
		if err != nil || len(volumes) < seaweedVolumes {
			return fmt.Errorf("%s has %d volumes, expected %d", dir, len(volumes), seaweedVolumes)
		}
		for _, volume := range volumes {
			if !hasSyncAttribute(volume) {
				return fmt.Errorf("%s did not inherit the sync attribute: specify a directory on ext4 or XFS with --dir", volume)
			}
		}
	}
	return nil
}

func (s *seaweedFS) launch(name, command string, ports seaweedPorts, flags ...string) (*local.Process, error) {
	args := []string{
		"-logtostderr", command, "-ip.bind=" + loopback,
		fmt.Sprint("-port=", ports.http), fmt.Sprint("-port.grpc=", ports.grpc),
	}
	process, err := s.servers.launch("seaweedfs-"+name, s.program, append(args, flags...)...)
	if err == nil {
		s.servers.disposable = append(s.servers.disposable, process)
	}
	return process, err
}
