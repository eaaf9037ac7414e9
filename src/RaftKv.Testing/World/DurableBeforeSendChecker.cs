using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Raft.Messages;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.World;

/// <summary>
/// Checks that a vote or an acknowledgement is already in the log when it is sent. Other checks notice a premature message only if the power fails
/// right after it, and a quorum then depends on the lost data.
/// </summary>
internal static class DurableBeforeSendChecker
{
    /// <exception cref="SimulationException">The message promises something that the log does not hold.</exception>
    /// <returns>Whether the message promises anything.</returns>
    public static bool Verify(Message message, WriteAheadLog log)
    {
        if (message is not (AppendResponse or VoteResponse { Granted: true }))
            return false;
        (long walGroupId, PersistedGroupState? state) = ReadStoredState(message.Group, log);

        // A later term in the log also passes, because one write may hold several terms. That term replaces the vote, and its leader may replace the
        // entries.
        HardState storedHardState = state?.HardState ?? default;
        bool isDurable = storedHardState.Term > message.Term || (storedHardState.Term == message.Term && message switch
        {
            AppendResponse response => response.Match.Value <= Math.Max(log.LastIndex(walGroupId), state!.LogBasePosition.Index.Value),
            _ => storedHardState.VotedFor == message.To,
        });
        if (!isDurable)
        {
            throw new SimulationException(
                $"Member {message.From} sent a {message.Kind} in term {message.Term} before the state that the message depends on was durable.");
        }
        return true;
    }

    /// <summary>Returns the number under which a log stores a group, and the group's durable state.</summary>
    public static (long Number, PersistedGroupState? State) ReadStoredState(GroupId group, WriteAheadLog log)
    {
        PersistedGroupState? state = PersistedGroupState.Decode(log.State(group.Value).Span);
        return state is { MovedToWalGroupId: not 0 }
            ? (state.MovedToWalGroupId, PersistedGroupState.Decode(log.State(state.MovedToWalGroupId).Span))
            : (group.Value, state);
    }
}
