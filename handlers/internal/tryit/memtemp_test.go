package tryit_test

import _ "github.com/akfldk1028/stoker/internal/memtemp"
