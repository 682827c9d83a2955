package client

import "time"

// BackupSettings configure the continuous backup.
type BackupSettings struct {
	// The repository: s3://bucket/prefix, or the absolute path of a directory.
	To string `toml:"to" json:"to"`
	// The URL of the S3 server. The default is Amazon S3.
	Endpoint string `toml:"endpoint" json:"endpoint,omitempty"`
	// The S3 region. The default is us-east-1.
	Region string `toml:"region" json:"region,omitempty"`
	// How long every moment stays restorable. The default is 30d.
	Keep string `toml:"keep" json:"keep,omitempty"`
}

// BackupStatus is the leader's report on the continuous backup.
type BackupStatus struct {
	To       string `json:"to"`       // The repository.
	Timeline string `json:"timeline"` // The part of the repository that this cluster writes.
	Index    uint64 `json:"index"`    // The last Raft log index in the repository.
	// Seconds of writes that a restore would lose. It is 0 if the repository has every write.
	LagS          float64 `json:"lag_s"`
	PendingImages int     `json:"pending_images"` // Images that are not in the repository yet.
	ImageLagS     float64 `json:"image_lag_s"`    // Seconds that the oldest of them has waited.
	// When the newest snapshot was current. Null before the first one.
	SnapshotAt *time.Time `json:"snapshot_at"`
	Error      string     `json:"error"`     // Why the backup fails. Empty if it does not.
	FailingS   float64    `json:"failing_s"` // Seconds for which it has failed.
	// The latest period in which every moment can be restored, according to the leader's records.
	// Both are absent while the backup waits for a snapshot.
	RestorableFrom  *time.Time `json:"restorable_from,omitempty"`
	RestorableUntil *time.Time `json:"restorable_until,omitempty"`
	// The nodes that do not see the leader's files, if the repository is a directory.
	NotSharedWith []string `json:"not_shared_with,omitempty"`
}
