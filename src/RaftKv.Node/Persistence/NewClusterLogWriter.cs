using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>The log writes that move a group's directory to another cluster, or start a new cluster from it.</summary>
internal sealed class NewClusterLogWriter(RaftGroupLog group)
{
    /// <summary>Persists the outcome of an installation that a crash interrupted, so that later starts need not determine it again.</summary>
    /// <param name="restored">The result of <see cref="EntryStore.Restore"/>.</param>
    public void PersistInstallOutcome(RaftRestore restored)
    {
        group.Write(group.State);
        group.Log.Release(group.WalGroupId, restored.Base.Index.Value);
    }

    /// <summary>
    /// Stages a configuration entry, in a later term, that makes a member the only one. This commits the whole log, because the only voter has it.
    /// </summary>
    /// <param name="self">The member.</param>
    /// <param name="restored">The result of <see cref="EntryStore.Restore"/>.</param>
    /// <param name="batch">Receives the entry and the state. Nothing is durable until the caller appends it.</param>
    public void StageSingleMemberConfiguration(NodeId self, RaftRestore restored, WalBatch batch)
    {
        Configuration current = restored.ConfigurationAt(restored.Last);
        Configuration sole = new(
            [self],
            incarnations: current.IncarnationOf(self) is var incarnation and not 0 ? [new MemberIncarnation(self, incarnation)] : [],
            addresses: current.AddressOf(self) is { } address ? [new MemberAddress(self, address)] : [],
            format: current.Format);
        Term lastTerm = restored.TermRuns.Count > 0 ? restored.TermRuns[^1].Term : restored.Base.Term;
        LogPosition position = new(new Term(Math.Max(restored.HardState.Term.Value, lastTerm.Value) + 1), restored.Last.Next);
        Entry entry = new(position, EntryKind.Configuration, ConfigurationCodec.Encode(sole));
        batch.AddEntry(group.WalGroupId, entry.Index.Value, entry.Term.Value, (byte)entry.Kind, entry.Payload.Span);
        // Trust the state again, because no other member is left that could provide a better one.
        group.State = group.State.AfterAppend([entry]) with
        {
            HardState = new HardState(position.Term, self, position.Index),
            InstallingSnapshot = null,
            NeedsStateRebuild = false,
        };
        batch.SetState(group.WalGroupId, group.State.Encode());
    }

    /// <summary>Starts an empty group's log after a position that the state machine has already reached.</summary>
    /// <param name="position">The last entry that the state machine includes.</param>
    public void StartLogAfter(LogPosition position)
    {
        group.Write(group.State with { HardState = new HardState(position.Term, NodeId.None, position.Index), Base = position });
        group.Log.Release(group.WalGroupId, position.Index.Value);
    }

    /// <summary>Appends the tail of a log from another system to a group that has just been started.</summary>
    /// <param name="imported">The entries that follow the group's base.</param>
    public void AppendImportedLog(FormerLog imported)
    {
        WalBatch batch = new();
        long term = Math.Max(imported.Term.Value, group.State.Base.Term.Value);
        LogIndex last = group.State.Base.Index;
        foreach (Command command in imported.Commands)
        {
            Invariant.Check(command.Position.Index == last.Next);
            bool isEmpty = command.Payload.IsEmpty;
            byte[] payload = isEmpty ? [] : new byte[CommandEnvelope.HeaderBytes + command.Payload.Length];
            if (!isEmpty)
            {
                CommandEnvelope.CopyPayload(command.Payload.Span, payload);
                CommandEnvelope.WriteHeader(payload, NodeId.None, session: 0, requestId: 0);
            }
            EntryKind kind = isEmpty ? EntryKind.Noop : EntryKind.Command;
            batch.AddEntry(group.WalGroupId, command.Position.Index.Value, command.Position.Term.Value, (byte)kind, payload);
            (last, term) = (command.Position.Index, Math.Max(term, command.Position.Term.Value));
        }
        group.State = group.State with { HardState = group.State.HardState with { Term = new Term(term + 1) } };
        batch.SetState(group.WalGroupId, group.State.Encode());
        group.Log.Append(batch);
    }
}
