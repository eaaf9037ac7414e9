using System.Runtime.CompilerServices;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node;

/// <summary>
/// A running member, as the layers above it use it: <see cref="RaftNode"/> in production, and a simulated member in tests. The same code therefore
/// runs on threads and in virtual time.
/// </summary>
internal interface IRaftNode
{
    /// <summary>The maximum size of a datagram, in bytes.</summary>
    const int DatagramBytesMax = DatagramFrameCodec.DatagramBytesMax;

    /// <summary>The node's clock, which is virtual in a simulation.</summary>
    TimeProvider Time => TimeProvider.System;

    /// <summary>Returns a random number for use as a unique ID. In a simulation, the seed determines it.</summary>
    long DrawNumber() => Scheduler.FromTimeProvider(Time).NextRandom();

    /// <summary>The node's status, at most one tick out of date. A change of role or leader shows immediately.</summary>
    RaftNodeStatus Status { get; }

    /// <summary>The leader that this member knows, or null.</summary>
    NodeId? Leader { get; }

    /// <summary>Completes when the node has stopped. The result is null if it was disposed, and otherwise the error that stopped it.</summary>
    Task<RaftKvException?> Stopped { get; }

    /// <inheritdoc cref="RaftNode.Members"/>
    ClusterMembers Members { get; }

    /// <inheritdoc cref="DiskStatus.IsShortOfSpace"/>
    internal bool IsShortOfSpace => false;

    /// <summary>Whether the node rejects every request immediately. A node that has yet to open makes requests wait instead.</summary>
    internal bool HasStopped => Status.StopReason is not null;

    /// <inheritdoc cref="RaftNode.ProposeAsync"/>
    ValueTask<CommandResult> ProposeAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="RaftNode.CommitAsync"/>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    async ValueTask CommitAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        await ProposeAsync(payload, cancellationToken).InPlace();

    /// <inheritdoc cref="RaftNode.ReadBarrierAsync"/>
    ValueTask ReadBarrierAsync(CancellationToken cancellationToken = default);

    /// <summary>
    /// Continues a read on a thread that may block. Use this if your code continues inline after <see cref="ReadBarrierAsync"/>, on the thread that
    /// sends heartbeats and commits writes. A plain <c>await</c> does not need it.
    /// </summary>
    /// <param name="continuation">The rest of an <c>async</c> method. It must not throw. A simulated member runs it immediately.</param>
    void ContinueRead(Action continuation) => continuation();

    /// <inheritdoc cref="RaftNode.TransferLeadershipAsync"/>
    Task<NodeId> TransferLeadershipAsync(NodeId? target = null, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="RaftNode.WaitForLeaderAsync"/>
    Task<NodeId> WaitForLeaderAsync(CancellationToken cancellationToken = default);

    /// <inheritdoc cref="RaftNode.WaitForLeaderChangeAsync"/>
    Task<LeaderChange> WaitForLeaderChangeAsync(LeaderChange? known, CancellationToken cancellationToken = default) =>
        Task.FromException<LeaderChange>(new NotSupportedException("This IRaftNode implementation does not support WaitForLeaderChangeAsync."));

    /// <summary>Waits until the status meets a condition. The condition and the continuation may run on the Raft loop, and must not block.</summary>
    internal async Task WaitForStatusAsync(Func<RaftNodeStatus, bool> condition, CancellationToken cancellationToken)
    {
        // An application's own implementation cannot override this method, and has no other way to report changes.
        while (Status is { StopReason: null } status && !condition(status))
            await InPlaceTask.DelayCanceledOnPool(TimeSpan.FromMilliseconds(20), Scheduler.FromTimeProvider(Time), cancellationToken).InPlace();
    }

    /// <inheritdoc cref="RaftNode.StopAsync"/>
    Task StopAsync(Func<ValueTask> closeMachine);

    /// <inheritdoc cref="RaftNode.SendDatagram"/>
    void SendDatagram(NodeId to, ReadOnlyMemory<byte> datagram)
    {
        // By default the datagram is dropped, as the network may do.
    }

    /// <inheritdoc cref="RaftNode.ReceiveDatagrams"/>
    void ReceiveDatagrams(Action<NodeId, ReadOnlyMemory<byte>> receiver)
    {
        // By default no datagram arrives.
    }

    /// <summary>
    /// Sets the handler for operator connections on the members' port. They are accepted only over TLS, with
    /// <see cref="MemberOptionsBase.SharedSecret"/> or a certificate of the cluster. Groups on one host share the handler that was set last.
    /// </summary>
    /// <param name="handler">Serves one connection.</param>
    void ServeOperators(OperatorHandler handler)
    {
        // By default no operator connects.
    }
}
