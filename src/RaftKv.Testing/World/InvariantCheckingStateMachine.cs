using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Testing.World;

/// <summary>
/// Wraps a member's state machine. It passes every command to the checks, and then applies it. If a fault requires it, the command is corrupted
/// first.
/// </summary>
internal sealed class InvariantCheckingStateMachine(
    IStateMachine machine, SimulatedNode node, ClusterInvariantChecker invariantChecker, SimulationNodeTestHooks testHooks)
    : IStateMachine
{
    public LogPosition Applied => machine.Applied;

    public LogPosition Durable => machine.Durable;

    public bool CheckpointDue => machine.CheckpointDue;

    public void Apply(ReadOnlySpan<Command> commands, ICommandResults results)
    {
        foreach (Command command in commands)
            testHooks.RunCheck(() => invariantChecker.CheckStateMachineSafety(node.Id, command));
        try
        {
            machine.Apply(node.CommandCorruptor is null ? commands : CorruptCommands(commands), results);
        }
        catch (Exception e)
        {
            node.LastApplyException = e;
            throw;
        }
    }

    public void Checkpoint() => machine.Checkpoint();

    private Command[] CorruptCommands(ReadOnlySpan<Command> commands)
    {
        Command[] corruptedCommands = commands.ToArray();
        for (int i = 0; i < corruptedCommands.Length && node.CommandCorruptor is { } corruptor; i++)
            corruptedCommands[i] = corruptor(corruptedCommands[i]);
        return corruptedCommands;
    }
}
