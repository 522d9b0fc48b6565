package example;

import hearsay.Hearsay;
import org.junit.jupiter.api.Test;

class CampaignTest {
  @Test
  void acknowledgedWritesSurviveCrashes() throws Exception {
    Hearsay.run("campaign.yaml");
  }
}
