package fsm

import "github.com/akfldk1028/stoker/store"

// timerKind says what happens when a timer is due; kept as a number in the
// table, so the numbers are never reused.
type timerKind uint64

const (
	originSilent timerKind = 1 // ref: origin
	idemOld      timerKind = 2 // ref: scope, key
	jobDeadline  timerKind = 3 // ref: job
	itemReady    timerKind = 4 // ref: job, idx
	leaseOld     timerKind = 5 // ref: fence
	deadOld      timerKind = 6 // ref: job, idx

	workerSilent   timerKind = 7 // ref: worker
	quarantineOver timerKind = 8 // ref: worker

	inputsOld   timerKind = 105 // ref: job, idx: its pictures from this item on
	outputsOld  timerKind = 106 // likewise
	previewsOld timerKind = 107 // likewise
	pictureOld  timerKind = 108 // ref: job, idx: the picture of an item that was dead
	objectOld   timerKind = 109 // ref: bucket, key, upload

	tokenOld     timerKind = 80 // ref: SHA-256
	auditOld     timerKind = 81 // no ref: the oldest rows
	secretOld    timerKind = 82 // ref: use, id
	joinTokenOld timerKind = 20 // ref: token

	capsMoved timerKind = 130 // ref: the last user that has its new cap
	uploadOld timerKind = 95  // ref: bucket, key, upload

	classMoved timerKind = 131 // ref: the last ready row that has its user's new class

	deliveryNext timerKind = 140 // ref: hook, index, ordinal

	deletedJobDue timerKind = 210 // ref: job

	sweepDue         timerKind = 270 // ref: target
	externalFilesDue timerKind = 271 // ref: prefix
	movedObjectOld   timerKind = 272 // ref: bucket, key, upload

	periodOver timerKind = 180 // ref: user
	unreadOld  timerKind = 181 // ref: index, ordinal

	appCheckTokenOld timerKind = 235 // ref: SHA-256
	revocationOld    timerKind = 236 // ref: revocation
	pushDeviceOld    timerKind = 237 // ref: token

	deletionDue timerKind = 190 // ref: user
	exportOld   timerKind = 191 // ref: user

	usageBackfillDue timerKind = 290 // ref: the last payment that was counted
)

// fires says what each kind does. It is filled in init because what fires may
// set timers again.
var fires map[timerKind]func(tx *Tx, ref store.Key)

func init() {
	fires = map[timerKind]func(tx *Tx, ref store.Key){
		originSilent: forgetOrigin,
		idemOld:      forgetRow(idems),
		jobDeadline:  jobRanOut,
		itemReady:    itemComesBack,
		leaseOld:     forgetRow(leases),
		deadOld:      forgetRow(dead),

		workerSilent:   forgetWorker,
		quarantineOver: endQuarantine,

		inputsOld:   forgetKind(inputsOld, Job.ownInputKeys),
		outputsOld:  forgetKind(outputsOld, Job.outputKeys),
		previewsOld: forgetKind(previewsOld, Job.previewKeys),
		pictureOld:  forgetPicture,
		objectOld:   forgetObject,

		tokenOld:     forgetRow(tokens),
		auditOld:     forgetAudits,
		secretOld:    forgetSecret,
		joinTokenOld: forgetRow(joinTokens),

		capsMoved: recap,
		uploadOld: forgetUpload,

		classMoved: relabel,

		deliveryNext: deliveryGoesOn,

		deletedJobDue: recheckDeletedJob,

		sweepDue:         requestDueSweep,
		externalFilesDue: dropMoreExternalFiles,
		movedObjectOld:   forgetMovedObject,

		periodOver: planRanOut,
		unreadOld:  forgetRow(unreadEvents),

		appCheckTokenOld: forgetRow(usedAppCheckTokens),
		revocationOld:    forgetRow(revocations),
		pushDeviceOld:    forgetRow(pushDevices),

		deletionDue: closeAccount,
		exportOld:   dropExport,

		usageBackfillDue: backfillUsage,
	}
}

// forgetRow returns what a timer does whose ref is the key of a row that has had its time.
func forgetRow(t anyTable) func(*Tx, store.Key) {
	return func(tx *Tx, ref store.Key) { t.Delete(tx.Tx, ref) }
}

// timer is one deadline; its key is (due, kind, ref).
type timer struct {
	Kind timerKind `cbor:"1,keyasint"`
	Ref  []byte    `cbor:"2,keyasint"`
}

var timers = store.NewTable[timer]("timers")

func timerKey(due int64, kind timerKind, ref store.Key) store.Key {
	return store.Uint(uint64(due)).Uint(uint64(kind)) + ref
}

// setTimer adds a deadline at due on the machine's clock.
func setTimer(tx *Tx, due int64, kind timerKind, ref store.Key) {
	timers.Put(tx.Tx, timerKey(due, kind, ref), timer{kind, []byte(ref)})
}

// addTimer is setTimer for a ref that this command has made.
func addTimer(tx *Tx, due int64, kind timerKind, ref store.Key) {
	timers.Add(tx.Tx, timerKey(due, kind, ref), timer{kind, []byte(ref)})
}

// clearTimer takes back what setTimer added with the same words. No timer is due at 0.
func clearTimer(tx *Tx, due int64, kind timerKind, ref store.Key) {
	timers.Delete(tx.Tx, timerKey(due, kind, ref))
}

// nextTimer is the machine clock of the earliest deadline, 0 if there is none.
func nextTimer(r store.Reader) int64 {
	for k := range timers.Raw(r, "") {
		due, _ := k.PopUint()
		return int64(due)
	}
	return 0
}

// Expire fires what is due, at most Limit timers, and since level 4 no more of them
// than write stepRows, but one. The leader proposes it only when a timer is due, and
// again until none is.
type Expire struct {
	Limit int `cbor:"1,keyasint"`
}

// Expired answers Expire.
type Expired struct {
	Fired int `cbor:"1,keyasint"`
}

func (c Expire) apply(tx *Tx) (Expired, error) {
	var a Expired
	rows := 0
	for k, t := range timers.Scan(tx, "") {
		due, _ := k.PopUint()
		if int64(due) > tx.now() || a.Fired >= c.Limit {
			break
		}
		if !timers.Has(tx, k) {
			continue // the scan is frozen: a timer before this one has cleared it
		}
		if tx.level() >= 4 {
			if rows += t.rows(tx); a.Fired > 0 && rows > stepRows {
				break
			}
		}
		timers.Delete(tx.Tx, k)
		fires[t.Kind](tx, store.Key(t.Ref))
		a.Fired++
	}
	return a, nil
}
