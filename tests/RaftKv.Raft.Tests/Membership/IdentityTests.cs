using RaftKv.Raft.Log;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Tests.Harness;

namespace RaftKv.Raft.Tests.Membership;

/// <summary>How the identities of a group and of its disks are recorded.</summary>
public sealed class IdentityTests
{
    [Fact]
    public void An_initial_member_that_never_started_delays_neither_the_format_nor_the_identity()
    {
        Script group = new();
        group.Run("nodes 3 library=3 identities=on incarnations=on", "crash 3", "elect 1");
        Assert.Equal((3, 1000), (group[2].Status.Configuration.Format.Library, group[2].Status.Configuration.Identity));
    }

    [Fact]
    public void The_identity_follows_the_format_once_the_last_disk_is_recorded()
    {
        Script group = new();
        group.Run("nodes 3 witness=3 library=3 identities=on incarnations=on", "cut 3", "elect 1");
        Assert.Equal((3, 0), (group[2].Status.Configuration.Format.Library, group[2].Status.Configuration.Identity));
        group.Run("mend", "tick 1", "drop to=2", "deliver kind=Heartbeat", "deliver kind=HeartbeatResponse", "deliver to=2", "deliver from=2");
        Assert.Equal(1000, group[1].Status.Configuration.Identity);
    }

    [Theory]
    [InlineData("voters=(1)", 0)]
    [InlineData("voters=(1) format=3.1 identity=77", 5)]
    public void A_compacted_log_has_its_identity_from_its_base(string configuration, long expected)
    {
        LogPosition start = new(new Term(1), new LogIndex(5));
        ConfigurationHistory history = new(new RaftRestore { Base = start, Last = start.Index, Configuration = Configuration.Parse(configuration) });
        Assert.Equal(expected, history.FirstIndexWithGroupIdentity.Value);
    }

    [Fact]
    public void The_order_in_which_disks_and_addresses_are_given_does_not_matter()
    {
        Assert.Equal(
            Configuration.Parse("voters=(1 2) incarnations=(1:7 2:8) addresses=(1:a:80 2:b:80)"),
            Configuration.Parse("voters=(1 2) incarnations=(2:8 1:7) addresses=(2:b:80 1:a:80)"));
    }
}
