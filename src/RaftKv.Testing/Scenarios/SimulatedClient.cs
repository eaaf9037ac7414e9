using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Scenarios;

/// <summary>A client of a simulated cluster, valid for one action on one member.</summary>
/// <typeparam name="TMachine">The replicated machine.</typeparam>
public sealed class SimulatedClient<TMachine>
    where TMachine : class, IStateMachine
{
    private readonly SimulatedNode _node;
    private readonly IRaftNode _raftNode;

    internal SimulatedClient(string name, SimulatedNode node, SplittableRandom random) =>
        (Name, _node, _raftNode, Random) = (name, node, node.Requests!, random);

    /// <summary>Starts tracking whether the member's responses can be trusted.</summary>
    /// <value>Default null: the member is always trusted.</value>
    internal Func<SimulatedNode, ResponseTrustTracker>? CreateTrustTracker { get; init; }

    /// <summary>The client's name, which is the same in all of its actions.</summary>
    public string Name { get; }

    /// <summary>The random number generator for this action.</summary>
    public SplittableRandom Random { get; }

    /// <summary>Replicates a command.</summary>
    /// <returns>The state machine's result. Null if the command was not applied, or if its outcome is unknown.</returns>
    public async Task<ReadOnlyMemory<byte>?> ProposeAsync(ReadOnlyMemory<byte> command)
    {
        try
        {
            return (await _raftNode.ProposeAsync(command).ConfigureAwait(false)).Payload;
        }
        catch (RaftKvException)
        {
            return null;
        }
    }

    /// <summary>Reads the member's state machine with a linearizable read.</summary>
    /// <returns>Whether the read ran. It is skipped on a member whose state the simulator has deliberately corrupted.</returns>
    public async Task<bool> ReadAsync(Action<TMachine> read)
    {
        ArgumentNullException.ThrowIfNull(read);
        ResponseTrustTracker? trustTracker = CreateTrustTracker?.Invoke(_node);
        try
        {
            await _raftNode.ReadBarrierAsync().ConfigureAwait(false);
        }
        catch (RaftKvException)
        {
            return false;
        }
        if (_node.Machine is not TMachine machine || !ReferenceEquals(_raftNode, _node.Requests))
            return false;
        trustTracker?.CheckMemberMayRespond();
        if (trustTracker is { IsTrusted: false })
            return false;
        read(machine);
        return true;
    }
}
