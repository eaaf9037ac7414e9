using RaftKv.Hosting.Nodes;
using RaftKv.Node;

namespace RaftKv.Hosting;

/// <summary>The node and the state machine that <c>AddRaftNode</c> has added. You can inject it anywhere. Thread-safe.</summary>
/// <typeparam name="TMachine">The state machine.</typeparam>
/// <remarks>
/// The node opens in the background when the application starts, or on demand at an earlier call. Each method first waits until the node is open
/// and has replayed its log. After <see cref="MemberOptionsBase.RequestTimeout"/>, that wait fails with <see cref="RaftKvError.NotOpen"/>.
/// </remarks>
public sealed class HostedNode<TMachine>
    where TMachine : class, IStateMachine
{
    private readonly NodeMember _member;

    internal HostedNode(NodeMember member) => _member = member;

    /// <summary>
    /// The options that the node starts with. Reading them does not open the node, so you can pass them to <see cref="ClusterRecovery"/> between
    /// the application's <c>Build</c> and <c>Run</c>.
    /// </summary>
    public RaftNodeOptions Options => _member.Options;

    /// <summary>Returns the node, for its status, members, leadership and backups. The host disposes of it.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException">The node is not open. The message includes the reason.</exception>
    public ValueTask<RaftNode> GetNodeAsync(CancellationToken cancellationToken = default) => _member.GetNodeAsync(cancellationToken);

    /// <summary>Returns the state machine without contacting other members, so its state may be stale. The host disposes of it.</summary>
    /// <inheritdoc cref="GetNodeAsync"/>
    public async ValueTask<TMachine> GetMachineAsync(CancellationToken cancellationToken = default)
    {
        await GetNodeAsync(cancellationToken).ConfigureAwait(false);
        return (TMachine)_member.Machine!;
    }

    /// <inheritdoc cref="RaftNode.ProposeAsync"/>
    public ValueTask<CommandResult> ProposeAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        _member.Node is { } node ? node.ProposeAsync(payload, cancellationToken) : ProposeWhenOpenAsync(payload.ToArray(), cancellationToken);

    /// <summary>Makes a linearizable read: runs a query once the state machine has applied every write that was acknowledged before.</summary>
    /// <param name="query">
    /// Reads the state. Commands are applied meanwhile, so it must be thread-safe, for example through <see cref="InMemoryStateMachine.Read"/>.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="RaftKvException">No leader confirmed the read before the deadline, or the node is not running.</exception>
    public async ValueTask<TResult> ReadAsync<TResult>(Func<TMachine, TResult> query, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(query);
        RaftNode node = await GetNodeAsync(cancellationToken).ConfigureAwait(false);
        await node.ReadBarrierAsync(cancellationToken).ConfigureAwait(false);
        return query((TMachine)_member.Machine!);
    }

    private async ValueTask<CommandResult> ProposeWhenOpenAsync(byte[] payload, CancellationToken cancellationToken)
    {
        RaftNode node = await GetNodeAsync(cancellationToken).ConfigureAwait(false);
        return await node.ProposeAsync(payload, cancellationToken).ConfigureAwait(false);
    }
}
