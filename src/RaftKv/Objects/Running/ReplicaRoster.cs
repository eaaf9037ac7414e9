using RaftKv.Calls;
using RaftKv.Raft;
using RaftKv.Transactions;

namespace RaftKv.Objects;

/// <summary>
/// Stores this replica's declaration (its schema and version), and checks its commands and snapshots against the other replicas' declarations.
/// </summary>
/// <remarks>
/// Declarations keep the object available during a rolling upgrade. Safety does not depend on them, because a replica stops at data that it cannot
/// read.
/// </remarks>
internal sealed class ReplicaRoster(ObjectHub hub, ObjectKeys keys, ObjectSchema? schema, ReadOnlyMemory<byte> schemaBytes)
{
    private const int AttemptsMax = 16;

    private readonly ObjectHost _host = hub.Host;
    private readonly ObjectReader _reader = new(hub.Host.Reader, keys);
    private readonly Lock _lock = new();
    private volatile RosterView _current = new(0, null, 0, null, []);
    private volatile bool _needsProbe;

    /// <inheritdoc cref="ReplicaDeclaration.Replica"/>
    /// <remarks>
    /// Bits 46 and 47 are clear, so that incrementing the ID never sets the flag in an entry's key. Release dc9170f0 reads the top 16 bits as a build
    /// ID. It therefore treats this replica as another build, and records every outcome while this replica runs.
    /// </remarks>
    public long ReplicaId { get; } = hub.Host.Node.DrawNumber() & ~(3L << 46);

    /// <inheritdoc cref="IVersionedState.LatestVersion"/>
    public required int LatestVersion { get; init; }

    public RosterView Current => _current;

    /// <inheritdoc cref="ReplicaDeclaration.StalledAt"/>
    public long StalledAt { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <inheritdoc cref="ReplicaDeclaration.RecordsFirst"/>
    public bool RecordsFirst { get; set; }

    /// <summary>Whether the store has this replica's current declaration.</summary>
    public bool IsDeclared => HasDeclared && _current.Local?.StalledAt == StalledAt;

    /// <summary>
    /// Whether another member's declaration has blocked an action since that member was last probed. Its replica may have stopped since.
    /// </summary>
    public bool NeedsProbe => _needsProbe;

    /// <summary>Whether this replica has stored a declaration, and has determined <see cref="ProtectsProperties"/>.</summary>
    public bool HasDeclared { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Whether the last attempt to store the declaration failed for a reason that may last, such as a full disk.</summary>
    public bool IsRejected { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>
    /// Whether this replica replaces one whose properties another build lacks. A snapshot by that build would drop their acknowledged values.
    /// </summary>
    public bool ProtectsProperties { get; private set; }

    /// <summary>Reads the declarations from this member's store.</summary>
    public RosterView Refresh()
    {
        lock (_lock)
        {
            (KeyValue? stored, KeyValue[] pairs, long revision) = _reader.ReadDeclarations();
            RosterView old = _current;
            ObjectSchema? union = stored is null ? null
                : stored.ModRevision == old.SchemaRevision ? old.StoredSchema
                : ObjectSchema.Read(ObjectValue.Open(stored).Bytes());
            ReplicaDeclaration[] all = [.. pairs.Select(ReplicaDeclaration.Read)];
            ReplicaDeclaration? local = Array.Find(all, entry => entry.Replica == ReplicaId && entry.Member == _host.Node.Status.NodeId.Value);
            OtherReplica[] others =
                [.. all.Where(entry => entry != local).Select(entry => Array.Find(old.Others, known => IsSame(known, entry)) ?? CompareWith(entry))];
            return _current = new RosterView(revision, union, stored?.ModRevision ?? 0, local, others);
        }

        static bool IsSame(OtherReplica known, ReplicaDeclaration read) =>
            known.Declared.Replica == read.Replica && known.Declared.StoredAt == read.StoredAt;
    }

    /// <summary>Extends the stored schema, stores this replica's declaration, and deletes the declarations of stopped replicas.</summary>
    /// <exception cref="InvalidDataException">This build would misread the stored data.</exception>
    public async Task DeclareAsync()
    {
        try
        {
            await StoreDeclarationAsync().InPlace();
        }
        catch (Exception failure)
        {
            IsRejected = failure is not RaftKvException { Error: RaftKvError.NoLeader or RaftKvError.Timeout or RaftKvError.Busy };
            throw;
        }
        await new ReadThread(_host.Node, default);
        OtherReplica[] others = Refresh().Others;
        ReplicaDeclaration[] stopped = [.. others.Select(static other => other.Declared).Where(HasStopped)];
        ProtectsProperties |= others.Any(
            other => other.LacksProperty && stopped.Any(former => former.Schema?.FindMemberUnknownTo(other.Declared.Schema!) is not null));
        (HasDeclared, IsRejected) = (true, false);
        await DeleteAsync(stopped).InPlace();
    }

    private async Task StoreDeclarationAsync()
    {
        await ExtendSchemaAsync().InPlace();
        long member = _host.Node.Status.NodeId.Value;
        ReplicaDeclaration local = new()
        {
            Member = member, Replica = ReplicaId, LatestVersion = LatestVersion, StalledAt = StalledAt, RecordsFirst = RecordsFirst,
            SchemaBytes = schemaBytes.Length <= _host.PayloadBytesMax ? schemaBytes : default,
        };
        byte[] key = keys.Declaration(member, ReplicaId);
        await _host.TransactAsync(Transaction.Always(Operation.Put(key, local.Write(key)))).InPlace();
    }

    /// <summary>Deletes this replica's declaration, so that it no longer blocks other replicas.</summary>
    public Task WithdrawAsync() => DeleteAsync(_current.Local is { } local ? [local] : []);

    /// <summary>Probes which members run the object, and deletes the declarations of stopped replicas.</summary>
    /// <returns>The members' responses.</returns>
    public async Task<Dictionary<long, MemberProbe.Response?>> VerifyAsync()
    {
        _needsProbe = false;
        ReplicaDeclaration[] declared = [.. _current.Others.Select(static other => other.Declared)];
        Dictionary<long, MemberProbe.Response?> responses = await hub.Probe.QueryAsync(keys.Name).InPlace();
        // Keep the declaration of a member that is reopening the object, because that member replaces the declaration itself.
        await DeleteAsync(
            declared.Where(entry => HasStopped(entry) || responses.GetValueOrDefault(entry.Member) is { LatestVersion: null })).InPlace();
        return responses;
    }

    /// <summary>Returns why a command must not be sent yet, or null if every running replica can read it.</summary>
    public string? FindRefusal(RosterView view, ReadOnlyMemory<byte> command)
    {
        foreach (OtherReplica other in view.Others.Where(static other => other.HasOtherSchema))
        {
            if (CommandCompatibility.FindUnreadable(command, schema!, other.Declared.Schema!, view.StoredSchema) is { } part
                && IsActive(other, mustRespond: true))
            {
                return $"The command was not sent, because the replica of '{keys.Name}' on member {other.Declared.Member} runs a build that cannot "
                    + $"read {part}. Send it again when all replicas run a build that can.";
            }
        }
        return null;
    }

    /// <summary>Returns why the state must not be migrated to a version yet, or null if every replica supports that version.</summary>
    public string? FindRefusal(RosterView view, int version) =>
        Array.Find(view.Others, other => other.Declared.LatestVersion < version && IsActive(other, mustRespond: false)) is { } older
            ? $"The replica of '{keys.Name}' on member {older.Declared.Member} does not know version {version} of the state."
            : null;

    /// <summary>Finds a replica whose state has a property that a snapshot by this build would drop. Returns null if there is none.</summary>
    /// <remarks>
    /// Replicas on unreachable members are included, because they may only be restarting. Stalled replicas are excluded, because they have no state.
    /// </remarks>
    public OtherReplica? FindWithExtraProperty() =>
        Array.Find(_current.Others, other => other is { ExtraProperty: not null, Declared.StalledAt: 0 } && IsActive(other, mustRespond: false));

    /// <summary>
    /// A running replica that gets a head start over this one (<see cref="ReplicaDeclaration.RecordsFirst"/>); null if there is none.
    /// </summary>
    public OtherReplica? FindFirstRecorder() =>
        RecordsFirst ? null : Array.Find(_current.Others, other => other.Declared.RecordsFirst && IsActive(other, mustRespond: true));

    /// <summary>The other replicas that have a state, and are not known to be stopped or unreachable.</summary>
    public IEnumerable<OtherReplica> FindRunning() =>
        _current.Others.Where(other => other.Declared.StalledAt == 0 && IsActive(other, mustRespond: true));

    public bool IsUnreachable(long member) =>
        member != _host.Node.Status.NodeId.Value && _host.Node.Status.Health?.Absent.Contains(new NodeId(member)) == true;

    private OtherReplica CompareWith(ReplicaDeclaration other)
    {
        bool differs = schema is not null && !other.SchemaBytes.IsEmpty && !other.SchemaBytes.Span.SequenceEqual(schemaBytes.Span);
        return new OtherReplica(other, other.LatestVersion != LatestVersion || differs, differs)
        {
            ExtraProperty = differs ? other.Schema!.FindMemberUnknownTo(schema!) : null,
            LacksProperty = differs && schema!.FindMemberUnknownTo(other.Schema!) is not null,
        };
    }

    private bool IsActive(OtherReplica other, bool mustRespond)
    {
        if (HasStopped(other.Declared) || (mustRespond && IsUnreachable(other.Declared.Member)))
            return false;
        _needsProbe |= other.Declared.Member != _host.Node.Status.NodeId.Value;
        return true;
    }

    /// <summary>Whether a replica is known to have stopped, without probing its member.</summary>
    /// <remarks>
    /// A restored store has the declarations of the original cluster, whose members may have the same IDs. They are recognized by their age: at least
    /// RevisionBump revisions. If a running replica's declaration gets that old and is deleted, the replica stores it again.
    /// </remarks>
    public bool HasStopped(ReplicaDeclaration declared) => declared.Member == _host.Node.Status.NodeId.Value
        ? !hub.Runners.Any(runner => runner.Id == declared.Replica && runner.LatestVersion is not null)
        : _host.Signal.Revision - declared.StoredAt >= StoreRecovery.RevisionBump
            || (_host.Node.Members.List() is { Count: > 0 } members && members.All(member => member.NodeId.Value != declared.Member));

    private async Task ExtendSchemaAsync()
    {
        for (int attempt = 0; attempt < AttemptsMax && schema is not null; attempt++)
        {
            await new ReadThread(_host.Node, default);
            RosterView view = Refresh();
            if (view.StoredSchema is not null)
                schema.RequireSameEnumValues(view.StoredSchema);
            if (schema.Extend(view.StoredSchema)?.Write() is not { } union)
                return;
            if (union.Length > _host.PayloadBytesMax)
            {
                ObjectLog.Warned(_host.Logger, $"The schema of the object '{keys.Name}' has {union.Length} bytes and does not fit a request, so "
                    + "upgrades of the object are not checked. Raise RequestBytesMax.", null);
                return;
            }
            ReadOnlyMemory<byte> value = ObjectValue.Write(keys.Schema.Start.Span, isTransient: false, writer => writer.Bytes(union));
            Transaction extend =
                Transaction.When(Compare.ModRevision(keys.Schema).Equal(view.SchemaRevision)).Then(Operation.Put(keys.Schema.Start, value));
            if ((await _host.TransactAsync(extend).InPlace()).Succeeded)
                return;
        }
    }

    private async Task DeleteAsync(IEnumerable<ReplicaDeclaration> stopped)
    {
        foreach (ReplicaDeclaration declared in stopped.ToArray())
        {
            KeyRange key = KeyRange.Single(keys.Declaration(declared.Member, declared.Replica));
            await _host.TransactAsync(Transaction.When(Compare.ModRevision(key).Equal(declared.StoredAt)).Then(Operation.Delete(key))).InPlace();
        }
    }
}

/// <summary>The stored schema and the declarations at one revision.</summary>
internal sealed record RosterView(long Revision, ObjectSchema? StoredSchema, long SchemaRevision, ReplicaDeclaration? Local, OtherReplica[] Others)
{
    public bool HasOtherBuilds { get; } = Others.Any(static other => other.IsOtherBuild);

    /// <summary>The latest entry at which another replica waits for a snapshot; 0 for none.</summary>
    public long StalledAt { get; } = Others.Select(static other => other.Declared.StalledAt).DefaultIfEmpty().Max();
}

/// <summary>Another replica's declaration, compared with this replica's.</summary>
internal sealed record OtherReplica(ReplicaDeclaration Declared, bool IsOtherBuild, bool HasOtherSchema)
{
    /// <summary>The path of a property in the other replica's state that this build lacks, or null if there is none.</summary>
    public string? ExtraProperty { get; init; }

    /// <summary>Whether the other replica lacks a property of this build's state.</summary>
    public bool LacksProperty { get; init; }
}
