package example

import (
	"testing"

	"hearsay"
)

func TestAcknowledgedWritesSurviveCrashes(t *testing.T) {
	hearsay.Build(t, "./client")
	hearsay.Run(t, "campaign.yaml")
}
