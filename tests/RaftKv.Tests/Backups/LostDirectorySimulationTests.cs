using RaftKv.Testing.Recovery;

namespace RaftKv.Tests.Backups;

/// <summary>Source: docs/operating/backups.md, "A new cluster needs an empty target".</summary>
public sealed class LostDirectorySimulationTests
{
    [Fact]
    public void Members_without_disks_join_their_cluster_but_bootstrap_none_beside_its_backups()
    {
        for (ulong seed = Seeds.First; seed < Seeds.First + (ulong)Seeds.QuickRounds(20); seed++)
            Assert.Null(LostDirectoryStory.Run(seed));
    }
}
