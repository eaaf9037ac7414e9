using System.ComponentModel;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Persistence;

/// <summary>
/// The log's part in replacing the state and the log with a snapshot, because this member lags or its state is untrusted. Call it only from the
/// thread that writes the log.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class StateReplacement
{
    private readonly RaftGroupLog _group;
    private readonly WalBatch _batch = new();

    internal StateReplacement(RaftGroupLog group) => _group = group;

    /// <summary>Whether the state machine's state is untrusted, and must be replaced by a snapshot before it is used.</summary>
    public bool IsDistrusted => _group.State.IsDistrusted;

    /// <summary>The number of rebuilds since the whole state last matched the majority's, up to three.</summary>
    public int Rebuilds => _group.State.Rebuilds;

    /// <summary>Whether a snapshot installation is recorded as pending, as after a crash during one.</summary>
    internal bool IsInstalling => _group.State.Installing is not null;

    /// <summary>Whether the state can be rebuilt, either from a complete log or from another member that stores data.</summary>
    /// <param name="self">This member's ID.</param>
    public bool IsPossible(NodeId self)
    {
        Configuration members = _group.NewestReadable(_group.LastConfiguration);
        return (_group.Damage.IsNone && _group.State.Base == LogPosition.Zero)
            || members.Members().Any(member => member != self && !members.IsWitness(member));
    }

    /// <summary>Marks the state machine's state as untrusted until <see cref="End"/>.</summary>
    public void Distrust()
    {
        if (!_group.State.IsDistrusted)
            _group.Write(_group.State with { IsDistrusted = true, Rebuilds = Math.Min(_group.State.Rebuilds + 1, NodeState.RebuildsMax) });
    }

    /// <summary>Resets the count of rebuilds, because the whole state has matched the majority's.</summary>
    public void Trust()
    {
        if (_group.State.Rebuilds > 0)
            _group.Write(_group.State with { Rebuilds = 0 });
    }

    /// <summary>Durably records that a snapshot is about to be installed. Nothing else may be written until <see cref="End"/>.</summary>
    /// <param name="position">The last entry that the snapshot includes.</param>
    /// <param name="configuration">The configuration at that entry.</param>
    public void Begin(LogPosition position, Configuration configuration)
    {
        ArgumentNullException.ThrowIfNull(configuration);
        _group.Write(_group.State with { Installing = new PendingInstall(position, configuration) });
    }

    /// <summary>
    /// Restarts the log after the installed snapshot. Later entries are kept if the log contains the snapshot's position; otherwise the log is
    /// emptied (Raft 7).
    /// </summary>
    public void End()
    {
        PendingInstall install = _group.State.Installing
            ?? throw new InvalidOperationException("The snapshot installation cannot be completed, because none is in progress.");
        (LogPosition position, long index) = (install.Position, install.Position.Index.Value);
        (WriteAheadLog log, long number) = (_group.Log, _group.Number);
        bool hasPosition = position == _group.State.Base
            || (index >= log.FirstIndex(number) && index <= log.LastIndex(number) && log.Tag(number, index) == position.Term.Value);
        LogIndex[] following = [.. _group.State.ConfigurationEntries.Where(entry => hasPosition && entry > position.Index)];
        _batch.Clear();
        // Truncate the log by overwriting one entry, which removes all later entries. The release below removes the earlier ones.
        if (!hasPosition && index <= log.LastIndex(number))
            _batch.AddEntry(number, Math.Max(index, log.FirstIndex(number)), position.Term.Value, (byte)EntryKind.Noop, []);
        // Adopt the snapshot's term if it is newer. This member has not voted in that term.
        HardState hardState = position.Term > _group.State.HardState.Term
            ? new HardState(position.Term, NodeId.None, _group.State.HardState.Commit)
            : _group.State.HardState;
        NodeState state = _group.State with
        {
            HardState = hardState,
            Base = position,
            Configuration = install.Configuration,
            ConfigurationEntries = following,
            Installing = null,
            IsDistrusted = false,
        };
        _batch.SetState(number, state.Encode());
        log.Append(_batch);
        _group.State = state;
        log.Release(number, index);
        _group.RefreshDamage();
    }

    /// <summary>
    /// Calls <see cref="ResolvePendingInstall"/>. Then, if the state machine is empty and no entry has been released, lets the state be rebuilt from
    /// the log.
    /// </summary>
    internal void ResolveUntrustedState(LogPosition machine)
    {
        ResolvePendingInstall(machine);
        if (_group.State.IsDistrusted && machine == LogPosition.Zero && _group.State.Base == LogPosition.Zero)
            _group.Write(_group.State with { IsDistrusted = false });
    }

    /// <summary>Completes or abandons an installation that a crash interrupted. The state machine's position shows how far it got.</summary>
    internal void ResolvePendingInstall(LogPosition machineApplied)
    {
        if (_group.State.Installing is not { } pending)
            return;
        // An untrusted state may be as new as the snapshot, so its position proves the installation only if the log ends before the snapshot.
        bool mayBeOldState = _group.State.IsDistrusted && pending.Position.Index.Value <= _group.Log.LastIndex(_group.Number);
        bool hasReachedSnapshot = machineApplied.Index >= pending.Position.Index;
        if (hasReachedSnapshot && !mayBeOldState)
            End();
        else
            _group.State = _group.State with { Installing = null };
        // A position between the old state and the new one means that the disk has lost part of the installed snapshot.
        bool isPartlyInstalled = machineApplied.Index < pending.Position.Index && machineApplied.Index > _group.State.Base.Index
            && machineApplied.Index.Value > _group.Log.LastIndex(_group.Number);
        if (isPartlyInstalled)
            Distrust();
    }
}
