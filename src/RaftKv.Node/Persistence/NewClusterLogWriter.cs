using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>The log writes that move a group's directory to another cluster, or start a new cluster from it.</summary>
internal sealed class NewClusterLogWriter(RaftGroupLog groupLog)
{
    /// <summary>Persists where the log begins after an interrupted installation or skipped damage, so that no later start must decide it.</summary>
    /// <param name="restoredState">The result of <see cref="EntryStore.Restore"/>.</param>
    public void PersistBase(RaftRestore restoredState)
    {
        groupLog.WriteState(groupLog.State);
        groupLog.Log.Release(groupLog.WalGroupId, restoredState.Base.Index.Value);
    }

    /// <summary>
    /// Stages a configuration entry, in a later term, that makes a member the only one. This commits the whole log, because the only voter has it.
    /// </summary>
    /// <param name="self">The member.</param>
    /// <param name="incarnation">Its current disk. The log may record an earlier one, and no leader is left that could readmit the member.</param>
    /// <param name="restoredState">The result of <see cref="EntryStore.Restore"/>.</param>
    /// <param name="batch">Receives the entry and the state. Nothing is durable until the caller appends it.</param>
    public void StageSingleMemberConfiguration(NodeId self, long incarnation, RaftRestore restoredState, WalBatch batch)
    {
        Configuration currentConfiguration = restoredState.ConfigurationAt(restoredState.Last);
        Configuration singleMemberConfiguration = new(
            [self],
            incarnations: currentConfiguration.IncarnationOf(self) != 0 ? [new MemberIncarnation(self, incarnation)] : [],
            addresses: currentConfiguration.AddressOf(self) is { } address ? [new MemberAddress(self, address)] : [],
            format: currentConfiguration.Format);
        Term lastTerm = restoredState.TermRuns.Count > 0 ? restoredState.TermRuns[^1].Term : restoredState.Base.Term;
        LogPosition position = new(new Term(Math.Max(restoredState.HardState.Term.Value, lastTerm.Value) + 1), restoredState.Last.Next);
        Entry entry = new(position, EntryKind.Configuration, ConfigurationCodec.Encode(singleMemberConfiguration));
        batch.AddEntry(groupLog.WalGroupId, entry.Index.Value, entry.Term.Value, (byte)entry.Kind, entry.Payload.Span);
        // Trust the state again, because no other member is left that could provide a better one.
        groupLog.State = groupLog.State.WithEntriesAppended([entry]) with
        {
            HardState = new HardState(position.Term, self, position.Index),
            PendingInstall = null,
            NeedsStateRebuild = false,
        };
        batch.SetState(groupLog.WalGroupId, groupLog.State.Encode());
    }

    /// <summary>Starts an empty group's log after a position that the state machine has already reached.</summary>
    /// <param name="position">The last entry that the state machine includes.</param>
    public void StartLogAfter(LogPosition position)
    {
        groupLog.WriteState(
            groupLog.State with { HardState = new HardState(position.Term, NodeId.None, position.Index), LogBasePosition = position });
        groupLog.Log.Release(groupLog.WalGroupId, position.Index.Value);
    }

    /// <summary>Appends the tail of a log from another system to a group that has just been started.</summary>
    /// <param name="importedLog">The entries that follow the group's base.</param>
    public void AppendImportedLog(FormerLog importedLog)
    {
        WalBatch batch = new();
        long highestTerm = Math.Max(importedLog.Term.Value, groupLog.State.LogBasePosition.Term.Value);
        LogIndex lastIndex = groupLog.State.LogBasePosition.Index;
        foreach (Command command in importedLog.Commands)
        {
            Invariant.Check(command.Position.Index == lastIndex.Next);
            bool isNoop = command.Payload.IsEmpty;
            byte[] payload = isNoop ? [] : new byte[CommandEnvelopeCodec.HeaderBytes + command.Payload.Length];
            if (!isNoop)
            {
                CommandEnvelopeCodec.CopyPayloadAfterHeader(command.Payload.Span, payload);
                CommandEnvelopeCodec.WriteHeader(payload, NodeId.None, sessionId: 0, requestId: 0);
            }
            EntryKind kind = isNoop ? EntryKind.Noop : EntryKind.Command;
            batch.AddEntry(groupLog.WalGroupId, command.Position.Index.Value, command.Position.Term.Value, (byte)kind, payload);
            (lastIndex, highestTerm) = (command.Position.Index, Math.Max(highestTerm, command.Position.Term.Value));
        }
        groupLog.State = groupLog.State with { HardState = groupLog.State.HardState with { Term = new Term(highestTerm + 1) } };
        batch.SetState(groupLog.WalGroupId, groupLog.State.Encode());
        groupLog.Log.Append(batch);
    }
}
