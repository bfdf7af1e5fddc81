package tester

// The course draws annotations on a timeline. Here they become output, and so appear in stories.

import (
	"time"

	"course/conclave"
)

const (
	COLOR_INFO    = "info"
	COLOR_NEUTRAL = "neutral"
	COLOR_SUCCESS = "success"
	COLOR_FAILURE = "failure"
	COLOR_FAULT   = "fault"
	COLOR_USER    = "user"
	TAG_CHECKER   = "checker"
	TAG_PARTITION = "partition"
	TAG_INFO      = "info"
)

func Annotate(tag, title, details string) {
	if details != "" && details != title {
		title += ": " + details
	}
	conclave.Print(tag + ": " + title + "\n")
}

func GetAnnotateTimestamp() int64  { return time.Now().UnixNano() }
func GetAnnotatorTimestamp() int64 { return time.Now().UnixNano() }

func AnnotatePoint(tag, title, details string)              { Annotate(tag, title, details) }
func AnnotatePointColor(tag, title, details, _ string)      { Annotate(tag, title, details) }
func AnnotateContinuous(tag, title, details string)         { Annotate(tag, title, details) }
func AnnotateContinuousColor(tag, title, details, _ string) { Annotate(tag, title, details) }
func AnnotateContinuousEnd(tag string)                      {}

func AnnotateInterval(tag string, _ int64, title, details string) { Annotate(tag, title, details) }

func AnnotateIntervalColor(tag string, _ int64, title, details, _ string) {
	Annotate(tag, title, details)
}

func AnnotateInfo(title, details string) { Annotate(TAG_INFO, title, details) }

func AnnotateInfoInterval(_ int64, title, details string) { Annotate(TAG_INFO, title, details) }

func PostAnnotatorInfoInterval(_ int64, title, details string) { AnnotateInfo(title, details) }

func AnnotateCheckerBegin(details string)          { Annotate(TAG_CHECKER, details, "") }
func AnnotateCheckerEnd(title, details, _ string)  { Annotate(TAG_CHECKER, title, details) }
func AnnotateCheckerSuccess(title, details string) { Annotate(TAG_CHECKER, title, details) }
func AnnotateCheckerFailure(title, details string) { Annotate(TAG_CHECKER, title, details) }
func AnnotateCheckerNeutral(title, details string) { Annotate(TAG_CHECKER, title, details) }
