using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>The peers of a process with many groups.</summary>
public sealed class PeerRegistryTests
{
    private static readonly NodeId One = new(1);
    private static readonly NodeId Two = new(2);
    private static readonly NodeId Three = new(3);

    private readonly PeerRecorder _transport = new();
    private readonly PeerRegistry _book = new(One, new Dictionary<NodeId, EndPoint> { [One] = At(1), [Two] = At(2) });

    public PeerRegistryTests() => _book.AttachTransport(_transport);

    [Fact]
    public void Without_a_group_the_configured_members_are_the_peers()
    {
        _book.UpdateGroupMembers(new GroupId(1), Members((One, 1), (Three, 3)));
        _book.RemoveGroup(new GroupId(1));
        Assert.Equal(At(2), _transport.Peers[Two]);
        Assert.Equal(At(3), _transport.Peers[Three]);
    }

    [Fact]
    public void Groups_with_already_known_members_do_not_update_the_transport()
    {
        _book.UpdateGroupMembers(new GroupId(1), Members((One, 1), (Two, 2)));
        int updates = _transport.Updates;
        for (int group = 2; group < 10; group++)
            _book.UpdateGroupMembers(new GroupId(group), Members((One, 1), (Two, 2)));
        _book.UpdateGroupMembers(new GroupId(2), Members((One, 1), (Two, 2)));
        for (int group = 2; group < 10; group++)
            _book.RemoveGroup(new GroupId(group));
        Assert.Equal(updates, _transport.Updates);
    }

    [Fact]
    public void A_member_without_a_recorded_address_uses_the_configured_one()
    {
        _book.UpdateGroupMembers(new GroupId(1), new Configuration([One, Two, Three]));
        Assert.Equal(At(2), _transport.Peers[Two]);
        Assert.False(_transport.Peers.ContainsKey(Three));
    }

    [Fact]
    public void An_address_that_works_is_kept_while_groups_disagree()
    {
        _book.UpdateGroupMembers(new GroupId(1), Members((One, 1), (Two, 22)));
        _transport.Connected[Two] = LogFormatRange.First;
        _book.UpdateGroupMembers(new GroupId(2), Members((One, 1), (Two, 2)));
        FailToReach(Two);
        Assert.Equal((At(22), At(22)), (_transport.Peers[Two], _book.FindAddress(Two)));
        _book.RemoveGroup(new GroupId(1));
        Assert.Equal(At(2), _transport.Peers[Two]);
    }

    [Fact]
    public void The_addresses_of_an_unreachable_member_are_tried_in_turn_and_the_configured_one_first()
    {
        int[] ports = [22, 2, 23];
        foreach (int port in ports)
            _book.UpdateGroupMembers(new GroupId(port), Members((One, 1), (Two, port)));
        foreach (int port in (int[])[2, 23, 22, 2])
        {
            Assert.Equal(At(port), _transport.Peers[Two]);
            FailToReach(Two);
        }
    }

    [Theory]
    [InlineData(false, 22)]
    [InlineData(true, 2)]
    public void Only_a_host_with_many_groups_falls_back_to_a_configured_address_that_no_group_has(bool hasManyGroups, int port)
    {
        if (hasManyGroups)
            _book.TryConfiguredAddressesToo();
        _book.UpdateGroupMembers(new GroupId(1), Members((One, 1), (Two, 22)));
        Assert.Equal(At(22), _transport.Peers[Two]);
        FailToReach(Two);
        Assert.Equal(At(port), _transport.Peers[Two]);
    }

    [Fact]
    public void A_member_that_leaves_its_last_group_stays_a_guest_until_it_is_evicted()
    {
        _book.UpdateGroupMembers(new GroupId(1), Members((One, 1), (Two, 2), (Three, 3)));
        _book.UpdateGroupMembers(new GroupId(2), Members((One, 1), (Three, 3)));
        _book.UpdateGroupMembers(new GroupId(1), Members((One, 1), (Two, 2)));
        _book.UpdateGroupMembers(new GroupId(2), Members((One, 1), (Two, 2)));
        Assert.Equal(At(3), _transport.Peers[Three]);
        for (int outsider = 100; outsider < 116; outsider++)
            _book.OnNonPeerConnected(new NodeId(outsider), At(outsider));
        Assert.False(_transport.Peers.ContainsKey(Three));
        Assert.Equal(At(115), _transport.Peers[new NodeId(115)]);
        Assert.Equal(At(2), _transport.Peers[Two]);
    }

    [Fact]
    public void A_guest_that_becomes_a_member_gets_the_address_in_the_configuration()
    {
        _book.UpdateGroupMembers(new GroupId(1), Members((One, 1), (Two, 2)));
        _book.OnNonPeerConnected(Three, At(30));
        Assert.Equal(At(30), _transport.Peers[Three]);
        _book.UpdateGroupMembers(new GroupId(1), Members((One, 1), (Two, 2), (Three, 3)));
        Assert.Equal(At(3), _transport.Peers[Three]);
    }

    private void FailToReach(NodeId peer)
    {
        _book.OnPeerUnreachable(peer);
        for (int tick = 0; tick < 20; tick++)
            _book.Tick();
    }

    private static IPEndPoint At(int port) => new(IPAddress.Loopback, port);

    private static Configuration Members(params (NodeId Node, int Port)[] members) => new(
        [.. members.Select(member => member.Node)],
        addresses: [.. members.Select(member => new MemberAddress(member.Node, MemberEndPoint.Format(At(member.Port))))]);
}
