using RaftKv.Node.Transport;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="ClusterIdentityTracker"/>, docs/internals/wire.md, statement.</summary>
public sealed class ClusterIdentityTrackerTests
{
    private static readonly NodeId Peer = new(2);

    [Theory]
    [InlineData("0:7:22", true)]            // the same identity, whatever the disk
    [InlineData("0:8:22", false)] // another cluster with the same name
    [InlineData("0:0:22", true)] // a lagging member with a recorded incarnation
    [InlineData("0:0:23", false)] // data under an unknown incarnation
    [InlineData("5:8:22", true)] // a group that does not run here proves nothing
    [InlineData("0:8:22 1:9:22", true)]     // one group in common
    [InlineData("", true)]                  // a member that lost its disk
    public void A_member_is_accepted_or_rejected_by_the_groups_that_both_sides_have(string stated, bool belongs)
    {
        ClusterIdentityTracker register = new(new NodeId(1), "orders", processInstanceId: 1);
        Hold(register, 0, "voters=(1 2) incarnations=(1:11 2:22) format=3.1 identity=7");
        Hold(register, 1, "voters=(1 2) incarnations=(1:11 2:22) format=3.1 identity=9");
        string? refusal = register.FindClusterMismatch(Peer, Statement(stated));
        Assert.Equal(belongs, refusal is null);
    }

    [Fact]
    public void A_build_that_sends_no_statement_is_accepted()
    {
        ClusterIdentityTracker register = new(new NodeId(1), "orders", processInstanceId: 1);
        Hold(register, 0, "voters=(1 2) incarnations=(1:11 2:22) format=3.1 identity=7");
        Assert.Null(register.FindClusterMismatch(Peer, identityInfo: null));
    }

    [Fact]
    public void Every_node_is_accepted_before_the_cluster_has_an_identity()
    {
        ClusterIdentityTracker register = new(new NodeId(1), "orders", processInstanceId: 1);
        Hold(register, 0, "voters=(1 2) format=2.1");
        Assert.Null(register.FindClusterMismatch(new NodeId(3), Statement("")));
        Assert.Null(register.FindClusterMismatch(Peer, Statement("0:8:22")));
    }

    [Fact]
    public void An_empty_non_member_may_connect_only_to_request_to_join()
    {
        ClusterIdentityTracker register = new(new NodeId(1), "orders", processInstanceId: 1);
        Hold(register, 0, "voters=(1 2) incarnations=(1:11 2:22) format=3.1 identity=7");
        Assert.Contains("add it with ClusterMembers.AddAsync", register.FindClusterMismatch(new NodeId(3), Statement("")), StringComparison.Ordinal);
        Assert.Null(register.FindClusterMismatch(new NodeId(3), Statement(""), allowsEmptyNonMember: true));
    }

    [Fact]
    public void A_statement_lists_shared_groups_before_the_others()
    {
        ClusterIdentityTracker register = new(new NodeId(1), "orders", processInstanceId: 5);
        for (int group = 0; group < 100; group++)
            Hold(register, group, group < 90 ? "voters=(1 3)" : "voters=(1 2)");
        MemberIdentityInfo statement = register.GetOwnIdentityToSend(Peer);
        Assert.Equal(MemberIdentityInfo.GroupsPerHandshakeMax, statement.Groups.Count);
        Assert.Equal(Enumerable.Range(90, 10), statement.Groups.Take(10).Select(group => (int)group.Group.Value));
        byte[] bytes = new byte[MemberIdentityInfo.EncodedSize(statement)];
        MemberIdentityInfo.Encode(bytes, statement);
        Assert.True(MemberIdentityInfo.TryDecode([.. bytes, 1, 2, 3], out MemberIdentityInfo? read));
        Assert.Equal(5, read!.ProcessInstanceId);
        Assert.Equal(statement.Groups, read.Groups);
        Assert.False(MemberIdentityInfo.TryDecode(bytes.AsSpan(0, bytes.Length / 2), out _));
    }

    private static void Hold(ClusterIdentityTracker register, long group, string configuration)
    {
        Configuration members = Configuration.Parse(configuration);
        register.OnConfigurationChanged(new GroupId(group), members);
        register.OnConfigurationCommitted(new GroupId(group), members, incarnation: 11);
    }

    // Group, identity and disk of each.
    private static MemberIdentityInfo Statement(string groups) => new(2,
    [
        .. groups.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(group => Array.ConvertAll(group.Split(':'), long.Parse))
            .Select(numbers => new GroupIdentityInfo(new GroupId(numbers[0]), numbers[1], numbers[2])),
    ]);
}
