//go:build !unix

package rig

// MostFiles is how many a process may have open here; 0: nobody knows.
func MostFiles() int { return 0 }
