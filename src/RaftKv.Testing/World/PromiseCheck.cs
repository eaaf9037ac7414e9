using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Messages;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.World;

/// <summary>
/// Checks that a vote or an acknowledgement is already in the log when it is sent. Other checks notice a premature message only if the power fails
/// right after it, and a quorum then depends on the lost data.
/// </summary>
internal static class PromiseCheck
{
    /// <exception cref="SimulationException">The message promises something that the log does not hold.</exception>
    public static void Require(Message message, WriteAheadLog log)
    {
        if (message is not (AppendResponse or VoteResponse { Granted: true }))
            return;
        long group = message.Group.Value;
        NodeState? state = NodeState.Decode(log.State(group).Span);
        if (state is { MovedTo: not 0 })
            state = NodeState.Decode(log.State(group = state.MovedTo).Span);

        // A later term in the log also passes, because one write may hold several terms. That term replaces the vote, and its leader may replace the
        // entries.
        HardState stored = state?.HardState ?? default;
        bool isKept = stored.Term > message.Term || (stored.Term == message.Term && message switch
        {
            AppendResponse response => response.Match.Value <= Math.Max(log.LastIndex(group), state!.Base.Index.Value),
            _ => stored.VotedFor == message.To,
        });
        if (!isKept)
            throw new SimulationException($"Member {message.From} sent a {message.Kind} in term {message.Term} before it was durable.");
    }
}
