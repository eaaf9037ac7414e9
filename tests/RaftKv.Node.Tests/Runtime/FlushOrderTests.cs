using System.Collections.Concurrent;
using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;
using RaftKv.Testing.Disk;
using RaftKv.Testing.Network;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>No vote, acknowledgement or result leaves a real node, on real threads, before the flush that makes it true has returned.</summary>
public sealed class FlushOrderTests : IDisposable
{
    private static readonly MessageHeader FromLeader = new(default, new NodeId(2), new NodeId(1), new Term(5));

    private readonly SimulatedDisk _disk = new(new SplittableRandom(1));
    private readonly Gate _flushMayEnd = new();
    private readonly TaskCompletionSource _flushBegun = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly RecordingTransport _transport = new();
    private ITransportReceiver _receiver = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public Task A_vote_waits_for_the_flush() => AssertWaitsForFlushAsync(
        new VoteRequest { Header = FromLeader, Last = ScriptedMember.Noop(4, 1).Position, Transfer = true },
        static sent => sent is VoteResponse { Granted: true });

    [Fact]
    public Task The_acknowledgement_of_an_entry_waits_for_the_flush() => AssertWaitsForFlushAsync(
        new AppendRequest { Header = FromLeader, Previous = LogPosition.Zero, Commit = LogIndex.Zero, Entries = new[] { ScriptedMember.Noop(5, 1) } },
        static sent => sent is AppendResponse { Match.Value: 1 });

    [Fact]
    public async Task The_result_of_a_command_waits_for_the_flush()
    {
        ListMachine machine = new();
        await using RaftNode node = await RaftNode.StartAsync(new() { Storage = _disk.Root, RequestTimeout = Until.WaitLimit }, machine, Token);
        using Gate opensFirst = _flushMayEnd;
        await Until.Bootstrapped(node);
        HoldFlushes();

        Task<CommandResult> result = node.ProposeAsync(new byte[] { 1 }, Token).AsTask();
        await _flushBegun.Task.WaitAsync(Until.WaitLimit, Token);
        await Until.True(() => node.Status.Raft.Last.Index > node.Status.Raft.Durable, "the status shows the unflushed entry");

        Assert.False(result.IsCompleted);
        Assert.Empty(machine.Commands);
        _flushMayEnd.Open();
        await result;
    }

    public void Dispose() => _flushMayEnd.Dispose();

    private async Task AssertWaitsForFlushAsync(Message request, Predicate<Message> isPromise)
    {
        await using RaftNode node = await RaftNode.StartAsync(FollowerOptions(), new ListMachine(), Token);
        using Gate opensFirst = _flushMayEnd;
        HoldFlushes();

        await _receiver.ReceiveAsync([request], Token);
        await _flushBegun.Task.WaitAsync(Until.WaitLimit, Token);

        Assert.DoesNotContain(_transport.Sent, isPromise);
        _flushMayEnd.Open();
        await Until.True(() => _transport.Sent.Any(sent => isPromise(sent)), "the response is sent");
    }

    // The member never campaigns, so it writes only what the test's message makes it write.
    private RaftNodeOptions FollowerOptions() => new()
    {
        NodeId = new NodeId(1),
        Storage = _disk.Root,
        Members = Enumerable.Range(1, 3).Select(static id => new NodeId(id)).ToDictionary(static id => id, MemoryNetwork.AddressOf),
        TimeProvider = new ManualTime(),
        OpenTransport = setup =>
        {
            _receiver = setup.Receiver;
            return _transport;
        },
    };

    private void HoldFlushes() => _disk.Faults = operation =>
    {
        if (operation.Kind == DiskOperationKind.Flush && operation.Path.EndsWith(".wal", StringComparison.Ordinal))
        {
            _flushBegun.TrySetResult();
            _flushMayEnd.Wait();
        }
        return DiskFault.None;
    };

    private sealed class RecordingTransport : ITransport
    {
        public ConcurrentQueue<Message> Sent { get; } = new();

        public void Send(Message message) => Sent.Enqueue(message);

        public void Announce(GroupId group, LogIndex applied)
        {
        }

        public void Flush()
        {
        }

        public void UpdatePeers(IReadOnlyDictionary<NodeId, EndPoint> peers)
        {
        }

        public void SendMembers(NodeId to, MemberNotice notice)
        {
        }

        public void SendRepair(NodeId to, RepairNotice notice)
        {
        }

        public void SendAttestation(NodeId to, AttestationNotice notice)
        {
        }

        public void FetchSnapshot(GroupId group, SnapshotOrder order, ISnapshotSink sink) => sink.Abort("there is no network");

        public void StopFetching(GroupId group)
        {
        }
    }
}
