using System.Net;
using RaftKv.Raft;

namespace RaftKv.Node.Tests;

/// <summary>Source: <see cref="RaftNodeOptions"/>: one clear sentence for each mistake, before anything is touched.</summary>
public sealed class OptionsTests
{
    [Fact]
    public void Options_with_only_a_data_directory_are_valid() => NodeOptionsValidator.ThrowIfInvalid(new RaftNodeOptions { DataDirectory = "data" });

    [Theory]
    [InlineData("NodeId is 0, but a member ID must be 1 or more.")]
    [InlineData("ClusterId must be 1 to 64 printable ASCII characters without spaces.")]
    [InlineData("Set exactly one of DataDirectory and Storage.")]
    [InlineData("TickInterval is 00:00:00, but must be between 1 ms and 10 s.")]
    [InlineData("HeartbeatTicks is 0, but must be 1 or more.")]
    [InlineData("ElectionTicks is 0, but must be more than HeartbeatTicks and at most 10,000.")]
    [InlineData("RequestTimeout is 02:00:00, but must be at least TickInterval and at most one hour.")]
    [InlineData("StopTimeout is -00:00:01, but must be between 0 and one hour.")]
    [InlineData("PayloadBytesMax is 0, but must be between 1 and 67108864.")]
    [InlineData("PendingProposalsMax is 0, but must be 1 or more.")]
    [InlineData("PendingReadsMax is 0, but must be 1 or more.")]
    [InlineData("ElectionTicks is 0, but LeaseReads needs 6 or more to hold a lease.")]
    [InlineData("CatchUpBytesPerSecond is -1, but must be 0 or more.")]
    public void Each_invalid_option_has_its_own_message(string sentence)
    {
        RaftNodeOptions wrong = new()
        {
            NodeId = default,
            ClusterId = "two words",
            TickInterval = TimeSpan.Zero,
            HeartbeatTicks = 0,
            ElectionTicks = 0,
            RequestTimeout = TimeSpan.FromHours(2),
            StopTimeout = TimeSpan.FromSeconds(-1),
            PayloadBytesMax = 0,
            PendingProposalsMax = 0,
            PendingReadsMax = 0,
            LeaseReads = true,
            CatchUpBytesPerSecond = -1,
        };
        RaftKvException thrown = Assert.Throws<RaftKvException>(() => NodeOptionsValidator.ThrowIfInvalid(wrong));
        Assert.Equal(RaftKvError.InvalidOptions, thrown.Error);
        Assert.Equal(WriteOutcome.NotApplied, thrown.Outcome);
        Assert.Contains(sentence, thrown.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_memory_budget_must_fit_the_largest_payload_for_each_peer()
    {
        RaftNodeOptions options = new()
        {
            DataDirectory = "data",
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            PayloadBytesMax = 1024 * 1024,
            MemoryBytesMax = 48 * 1024 * 1024 - 1,
            Members = Enumerable.Range(1, 5).ToDictionary(id => new NodeId(id), EndPoint (id) => new IPEndPoint(IPAddress.Loopback, id)),
        };
        RaftKvException thrown = Assert.Throws<RaftKvException>(() => NodeOptionsValidator.ThrowIfInvalid(options));
        Assert.Equal(
            "MemoryBytesMax is 50331647, but must be at least 50331648 for payloads of 1048576 bytes and 4 other members.", thrown.Message);
    }

    [Fact]
    public void Members_must_contain_the_node_itself()
    {
        RaftNodeOptions options = new()
        {
            DataDirectory = "data",
            NodeId = new NodeId(3),
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            Members = new Dictionary<NodeId, EndPoint> { [new NodeId(1)] = new IPEndPoint(IPAddress.Loopback, 1) },
        };
        RaftKvException thrown = Assert.Throws<RaftKvException>(() => NodeOptionsValidator.ThrowIfInvalid(options));
        Assert.Equal("Members does not contain this node's own ID, 3.", thrown.Message);
    }

    [Fact]
    public void A_joining_node_must_not_have_members_and_must_have_a_listen_address()
    {
        RaftNodeOptions options = new()
        {
            DataDirectory = "data",
            JoinsExisting = true,
            Members = new Dictionary<NodeId, EndPoint> { [new NodeId(1)] = new IPEndPoint(IPAddress.Loopback, 1) },
        };
        RaftKvException thrown = Assert.Throws<RaftKvException>(() => NodeOptionsValidator.ThrowIfInvalid(options));
        Assert.Contains("Members and JoinsExisting are both set", thrown.Message, StringComparison.Ordinal);
        Assert.Contains("needs Listen or ListenSocket", thrown.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_node_with_other_members_needs_a_listen_address()
    {
        RaftNodeOptions options = new()
        {
            DataDirectory = "data",
            Members = Enumerable.Range(1, 2).ToDictionary(id => new NodeId(id), EndPoint (id) => new IPEndPoint(IPAddress.Loopback, id)),
        };
        RaftKvException thrown = Assert.Throws<RaftKvException>(() => NodeOptionsValidator.ThrowIfInvalid(options));
        Assert.Equal("A node with other members needs Listen or ListenSocket, so that they can reach it.", thrown.Message);
    }

    [Fact]
    public void The_error_names_two_members_that_have_the_same_address()
    {
        RaftNodeOptions options = new()
        {
            DataDirectory = "data",
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            Members = Enumerable.Range(1, 3).ToDictionary(id => new NodeId(id), EndPoint (id) => new DnsEndPoint("db.example", 7000 + id / 2)),
        };
        RaftKvException thrown = Assert.Throws<RaftKvException>(() => NodeOptionsValidator.ThrowIfInvalid(options));
        Assert.Equal($"Members 2 and 3 have the same address, {options.Members[new NodeId(2)]}, but each needs its own.", thrown.Message);
    }
}
