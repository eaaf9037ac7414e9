using System.Buffers.Binary;
using System.ComponentModel;
using System.Security.Cryptography;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>
/// What a layer above asks of a running member: <see cref="RaftNode"/> in production, a simulated member in tests, so that the
/// same layer runs on threads and in virtual time.
/// </summary>
public interface IRaftNode
{
    /// <summary>The longest datagram, in bytes.</summary>
    const int DatagramBytesMax = DatagramFrame.DatagramBytesMax;

    /// <summary>The clock that the node goes by; virtual in a simulation.</summary>
    TimeProvider Time => TimeProvider.System;

    /// <summary>Draws any number, as one that nobody else has drawn or will; the same each time in a simulation that is run again.</summary>
    long DrawNumber() => BinaryPrimitives.ReadInt64LittleEndian(RandomNumberGenerator.GetBytes(sizeof(long)));

    /// <summary>The node's state, at most a tick old; a change of role or leader shows at once.</summary>
    RaftNodeStatus Status { get; }

    /// <summary>The leader known here, or null.</summary>
    NodeId? Leader { get; }

    /// <summary>Completes when the node has stopped: with null when it was disposed of, else with what it could not go on after.</summary>
    Task<RaftKvException?> Stopped { get; }

    /// <inheritdoc cref="RaftNode.Members"/>
    ClusterMembers Members { get; }

    /// <inheritdoc cref="RaftNode.ProposeAsync"/>
    ValueTask<CommandResult> ProposeAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="RaftNode.CommitAsync"/>
    async ValueTask CommitAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        await ProposeAsync(payload, cancellationToken).InPlace();

    /// <inheritdoc cref="RaftNode.ReadBarrierAsync"/>
    ValueTask ReadBarrierAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Goes on with a read on a thread that may be held up. For layers that continue where <see cref="ReadBarrierAsync"/> completes, which is the
    /// thread that also sends heartbeats and commits writes. A plain <c>await</c> continues elsewhere and needs none of this.
    /// </summary>
    /// <param name="continuation">The rest of an <c>async</c> method; it must not throw. A simulated member runs it at once.</param>
    void ContinueRead(Action continuation) => continuation();

    /// <inheritdoc cref="RaftNode.TransferLeadershipAsync"/>
    Task<NodeId> TransferLeadershipAsync(NodeId? target = null, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="RaftNode.WaitForLeaderAsync"/>
    Task<NodeId> WaitForLeaderAsync(CancellationToken cancellationToken = default);

    /// <summary>Completes with the newest change of leadership once it is another one than the caller knows.</summary>
    /// <param name="known">The last one that the caller was told; null for none, which is answered at once.</param>
    /// <param name="cancellationToken">Ends the wait with <see cref="OperationCanceledException"/>.</param>
    /// <remarks>After <see cref="LeaderChangeReason.MemberStopped"/> nothing comes. Simulated members tell nothing.</remarks>
    Task<LeaderChange> WaitForLeaderChangeAsync(LeaderChange? known, CancellationToken cancellationToken = default) =>
        Task.FromException<LeaderChange>(new NotSupportedException("This member does not tell of changes of leadership."));

    /// <inheritdoc cref="RaftNode.StopAsync"/>
    Task StopAsync(Func<ValueTask> closeMachine);

    /// <inheritdoc cref="RaftNode.SendDatagram"/>
    void SendDatagram(NodeId to, ReadOnlyMemory<byte> datagram)
    {
        // As one that was lost.
    }

    /// <inheritdoc cref="RaftNode.ReceiveDatagrams"/>
    void ReceiveDatagrams(Action<NodeId, ReadOnlyMemory<byte>> receiver)
    {
        // None ever comes.
    }

    /// <inheritdoc cref="RaftNode.ServeOperators"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    void ServeOperators(OperatorHandler handler)
    {
        // None ever connects.
    }
}
