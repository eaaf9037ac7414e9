using System.Collections.Concurrent;
using System.Net;
using RaftKv.Node.Driver;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Testing.Network;

/// <summary>Records everything that a transport delivers.</summary>
internal sealed class TransportRecorder : ITransportReceiver
{
    private volatile TaskCompletionSource? _resumeSignal;
    private int _unreachableCount;

    /// <summary>The messages, in arrival order.</summary>
    public ConcurrentQueue<Message> Messages { get; } = new();

    /// <summary>The latest progress of each peer's groups.</summary>
    public ConcurrentDictionary<(NodeId Peer, GroupId Group), LogIndex> Progress { get; } = new();

    /// <summary>The membership notices, in arrival order.</summary>
    public ConcurrentQueue<(NodeId From, MemberNotice Notice)> Notices { get; } = new();

    /// <summary>The attestation notices, in arrival order.</summary>
    public ConcurrentQueue<AttestationNotice> Attestations { get; } = new();

    /// <summary>The datagrams, in arrival order.</summary>
    public ConcurrentQueue<(NodeId From, GroupId Group, ReadOnlyMemory<byte> Datagram)> Datagrams { get; } = new();

    /// <summary>The log repair notices, in arrival order.</summary>
    public ConcurrentQueue<RepairNotice> Repairs { get; } = new();

    /// <summary>How often the transport reported a peer as unreachable.</summary>
    public int Unreachable => Volatile.Read(ref _unreachableCount);

    /// <summary>The log formats that the transport must report to its peers.</summary>
    internal LogFormatRange? SupportedFormats { get; init; }

    /// <summary>The addresses that rejected nodes have advertised.</summary>
    internal ConcurrentDictionary<NodeId, EndPoint> Knocks { get; } = new();

    LogFormatRange? ITransportReceiver.Formats => SupportedFormats;

    /// <summary>Stops accepting messages until <see cref="OpenDoor"/>, like an overloaded node.</summary>
    public void CloseDoor() => _resumeSignal = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Accepts messages again.</summary>
    public void OpenDoor() => _resumeSignal?.TrySetResult();

    /// <inheritdoc/>
    public async ValueTask ReceiveAsync(IReadOnlyList<Message> messages, CancellationToken stopping)
    {
        ArgumentNullException.ThrowIfNull(messages);
        foreach (Message message in messages)
            Messages.Enqueue(message);
        if (_resumeSignal is { } resumeSignal)
            await resumeSignal.Task.WaitAsync(stopping).ConfigureAwait(false);
    }

    /// <inheritdoc/>
    public void PeerApplied(NodeId peer, GroupId group, LogIndex applied) => Progress[(peer, group)] = applied;

    /// <inheritdoc/>
    public void RepairHeard(NodeId from, RepairNotice notice) => Repairs.Enqueue(notice);

    /// <inheritdoc/>
    public void AttestationHeard(NodeId from, AttestationNotice notice) => Attestations.Enqueue(notice);

    /// <inheritdoc/>
    public void DatagramHeard(NodeId from, GroupId group, ReadOnlyMemory<byte> datagram) => Datagrams.Enqueue((from, group, datagram));

    /// <inheritdoc/>
    public void MembersHeard(NodeId from, MemberNotice notice) => Notices.Enqueue((from, notice));

    /// <inheritdoc/>
    public void Knocked(NodeId node, EndPoint address) => Knocks[node] = address;

    /// <inheritdoc/>
    public void PeerUnreachable(NodeId peer) => Interlocked.Increment(ref _unreachableCount);
}
