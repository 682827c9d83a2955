package tryit_test

import (
	"os"
	"testing"

	"github.com/akfldk1028/stoker/fsm"
)

// TestMain checks that no test has changed the state machine's memory.
func TestMain(m *testing.M) { os.Exit(fsm.Intact(m.Run)) }
