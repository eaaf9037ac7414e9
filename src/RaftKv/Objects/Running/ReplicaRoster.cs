using RaftKv.Calls;
using RaftKv.Machine;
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
internal sealed class ReplicaRoster(
    ObjectReplicaScheduler scheduler, ObjectKeyLayout keyLayout, ObjectSchema? localSchema, ReadOnlyMemory<byte> localSchemaBytes)
{
    private const int AttemptsMax = 16;

    private readonly ObjectHostServices _host = scheduler.HostServices;
    private readonly StoredObjectReader _reader = new(scheduler.HostServices.Reader, keyLayout);
    private readonly Lock _lock = new();
    private volatile ReplicaRosterView _currentView = new(0, null, 0, null, []);
    private volatile bool _mustProbeMembers;

    /// <inheritdoc cref="ObjectReplicaDeclaration.ReplicaId"/>
    /// <remarks>
    /// Bits 46 and 47 are clear, so that incrementing the ID never sets the flag in an entry's key. Release 0.2 reads the top 16 bits as a build
    /// ID. It therefore treats this replica as another build, and records every outcome while this replica runs.
    /// </remarks>
    public long ReplicaId { get; } = scheduler.HostServices.Node.DrawNumber() & ~(3L << 46);

    /// <inheritdoc cref="IVersionedState.LatestVersion"/>
    public required int SupportedStateVersionMax { get; init; }

    public ReplicaRosterView CurrentView => _currentView;

    /// <inheritdoc cref="ObjectReplicaDeclaration.StalledAtRevision"/>
    public long StalledAtRevision { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <inheritdoc cref="ObjectReplicaDeclaration.IsPriorityRecorder"/>
    public bool IsPriorityRecorder { get; set; }

    /// <summary>Whether the store has this replica's current declaration.</summary>
    public bool IsDeclarationCurrent => HasStoredDeclaration && _currentView.LocalDeclaration?.StalledAtRevision == StalledAtRevision;

    /// <summary>
    /// Whether another member's declaration has blocked an action since that member was last probed. Its replica may have stopped since.
    /// </summary>
    public bool MustProbeMembers => _mustProbeMembers;

    /// <summary>Whether this replica has stored a declaration, and has determined <see cref="HasPropertiesOthersWouldDrop"/>.</summary>
    public bool HasStoredDeclaration { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Whether the last attempt to store the declaration failed for a reason that may last, such as a full disk.</summary>
    public bool IsDeclarationRejected { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>
    /// Whether this replica replaces one whose properties another build lacks. A snapshot by that build would drop their acknowledged values.
    /// </summary>
    public bool HasPropertiesOthersWouldDrop { get; private set; }

    /// <summary>Reads the declarations from this member's store.</summary>
    public ReplicaRosterView Refresh()
    {
        lock (_lock)
        {
            (KeyValue? schemaPair, KeyValue[] declarationPairs, long revision) = _reader.ReadDeclarations();
            ReplicaRosterView previousView = _currentView;
            ObjectSchema? mergedSchema = schemaPair is null ? null
                : schemaPair.ModRevision == previousView.SchemaRevision ? previousView.StoredSchema
                : ObjectSchema.Decode(ObjectValueEnvelope.OpenBodyReader(schemaPair).ReadBytes());
            ObjectReplicaDeclaration[] allDeclarations = [.. declarationPairs.Select(ObjectReplicaDeclaration.Decode)];
            ObjectReplicaDeclaration? localDeclaration = Array.Find(
                allDeclarations, entry => entry.ReplicaId == ReplicaId && entry.MemberId == _host.Node.Status.NodeId.Value);
            PeerReplicaInfo[] peers =
                [.. allDeclarations.Where(entry => entry != localDeclaration).Select(
                    entry => Array.Find(previousView.Peers, knownPeer => IsSameDeclaration(knownPeer, entry)) ?? CreatePeerInfo(entry))];
            return _currentView = new ReplicaRosterView(revision, mergedSchema, schemaPair?.ModRevision ?? 0, localDeclaration, peers);
        }

        static bool IsSameDeclaration(PeerReplicaInfo knownPeer, ObjectReplicaDeclaration declaration) =>
            knownPeer.Declaration.ReplicaId == declaration.ReplicaId && knownPeer.Declaration.StoredAtRevision == declaration.StoredAtRevision;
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
            IsDeclarationRejected = failure is not RaftKvException { Error: RaftKvError.NoLeader or RaftKvError.Timeout or RaftKvError.Busy };
            throw;
        }
        await new ReadThreadAwaitable(_host.Node, default);
        PeerReplicaInfo[] peers = Refresh().Peers;
        ObjectReplicaDeclaration[] stoppedReplicas = [.. peers.Select(static peer => peer.Declaration).Where(HasStopped)];
        HasPropertiesOthersWouldDrop |= peers.Any(
            peer =>
                peer.LacksLocalProperty
                    && stoppedReplicas.Any(stoppedReplica => stoppedReplica.Schema?.FindPropertyUnknownTo(peer.Declaration.Schema!) is not null));
        (HasStoredDeclaration, IsDeclarationRejected) = (true, false);
        await DeleteDeclarationsAsync(stoppedReplicas).InPlace();
    }

    private async Task StoreDeclarationAsync()
    {
        await ExtendSchemaAsync().InPlace();
        long memberId = _host.Node.Status.NodeId.Value;
        ObjectReplicaDeclaration localDeclaration = new()
        {
            MemberId = memberId, ReplicaId = ReplicaId, SupportedStateVersionMax = SupportedStateVersionMax, StalledAtRevision = StalledAtRevision,
            IsPriorityRecorder = IsPriorityRecorder,
            SchemaBytes = localSchemaBytes.Length <= _host.PayloadBytesMax ? localSchemaBytes : default,
        };
        byte[] key = keyLayout.DeclarationKey(memberId, ReplicaId);
        await _host.TransactAsync(Transaction.Always(Operation.Put(key, localDeclaration.Encode(key)))).InPlace();
    }

    /// <summary>Deletes this replica's declaration, so that it no longer blocks other replicas.</summary>
    public Task DeleteOwnDeclarationAsync() =>
        DeleteDeclarationsAsync(_currentView.LocalDeclaration is { } localDeclaration ? [localDeclaration] : []);

    /// <summary>Probes which members run the object, and deletes the declarations of stopped replicas.</summary>
    /// <returns>The members' responses.</returns>
    public async Task<Dictionary<long, ObjectVersionProber.ProbeResponse?>> ProbeAndPruneAsync()
    {
        _mustProbeMembers = false;
        ObjectReplicaDeclaration[] peerDeclarations = [.. _currentView.Peers.Select(static peer => peer.Declaration)];
        Dictionary<long, ObjectVersionProber.ProbeResponse?> responses = await scheduler.VersionProber.QueryMembersAsync(keyLayout.ObjectName)
            .InPlace();
        // Keep the declaration of a member that is reopening the object, because that member replaces the declaration itself.
        await DeleteDeclarationsAsync(
            peerDeclarations.Where(
                entry => HasStopped(entry) || responses.GetValueOrDefault(entry.MemberId) is { SupportedStateVersionMax: null })).InPlace();
        return responses;
    }

    /// <summary>Returns why a command must not be sent yet, or null if every running replica can read it.</summary>
    public string? FindIncompatibility(ReplicaRosterView view, ReadOnlyMemory<byte> command)
    {
        foreach (PeerReplicaInfo peer in view.Peers.Where(static peer => peer.HasDifferentSchema))
        {
            if (CommandCompatibilityChecker.FindUnreadablePart(
                command, localSchema!, peer.Declaration.Schema!, view.StoredSchema) is { } unreadablePart
                && IsPeerPresumedRunning(peer, mustBeReachable: true))
            {
                return $"The command was not sent, because the replica of '{keyLayout.ObjectName}' on member "
                    + $"{peer.Declaration.MemberId} runs a build that cannot read {unreadablePart}. "
                    + "Send it again when all replicas run a build that can.";
            }
        }
        return null;
    }

    /// <summary>Returns why the state must not be migrated to a version yet, or null if every replica supports that version.</summary>
    public string? FindIncompatibility(ReplicaRosterView view, int targetStateVersion) =>
        Array.Find(view.Peers, peer =>
            peer.Declaration.SupportedStateVersionMax < targetStateVersion && IsPeerPresumedRunning(peer, mustBeReachable: false)) is { } olderPeer
            ? $"The replica of '{keyLayout.ObjectName}' on member {olderPeer.Declaration.MemberId} does not know version "
                + $"{targetStateVersion} of the state."
            : null;

    /// <summary>Finds a replica whose state has a property that a snapshot by this build would drop. Returns null if there is none.</summary>
    /// <remarks>
    /// Replicas on unreachable members are included, because they may only be restarting. Stalled replicas are excluded, because they have no state.
    /// </remarks>
    public PeerReplicaInfo? FindPeerWithExtraProperty() =>
        Array.Find(_currentView.Peers, peer =>
            peer is { PeerOnlyPropertyPath: not null, Declaration.StalledAtRevision: 0 } && IsPeerPresumedRunning(peer, mustBeReachable: false));

    /// <summary>
    /// A running replica that gets a head start over this one (<see cref="ObjectReplicaDeclaration.IsPriorityRecorder"/>); null if there is none.
    /// </summary>
    public PeerReplicaInfo? FindPriorityRecorder() =>
        IsPriorityRecorder
            ? null
            : Array.Find(_currentView.Peers, peer => peer.Declaration.IsPriorityRecorder && IsPeerPresumedRunning(peer, mustBeReachable: true));

    /// <summary>The other replicas that have a state, and are not known to be stopped or unreachable.</summary>
    public IEnumerable<PeerReplicaInfo> FindRunningPeers() =>
        _currentView.Peers.Where(peer => peer.Declaration.StalledAtRevision == 0 && IsPeerPresumedRunning(peer, mustBeReachable: true));

    public bool IsUnreachable(long memberId) =>
        memberId != _host.Node.Status.NodeId.Value && _host.Node.Status.Health?.Absent.Contains(new NodeId(memberId)) == true;

    private PeerReplicaInfo CreatePeerInfo(ObjectReplicaDeclaration declaration)
    {
        bool hasDifferentSchema = localSchema is not null && !declaration.SchemaBytes.IsEmpty
            && !declaration.SchemaBytes.Span.SequenceEqual(localSchemaBytes.Span);
        return new PeerReplicaInfo(
            declaration, declaration.SupportedStateVersionMax != SupportedStateVersionMax || hasDifferentSchema, hasDifferentSchema)
        {
            PeerOnlyPropertyPath = hasDifferentSchema ? declaration.Schema!.FindPropertyUnknownTo(localSchema!) : null,
            LacksLocalProperty = hasDifferentSchema && localSchema!.FindPropertyUnknownTo(declaration.Schema!) is not null,
        };
    }

    private bool IsPeerPresumedRunning(PeerReplicaInfo peer, bool mustBeReachable)
    {
        if (HasStopped(peer.Declaration) || (mustBeReachable && IsUnreachable(peer.Declaration.MemberId)))
            return false;
        _mustProbeMembers |= peer.Declaration.MemberId != _host.Node.Status.NodeId.Value;
        return true;
    }

    /// <summary>Whether a replica is known to have stopped, without probing its member.</summary>
    /// <remarks>
    /// A restored store has the declarations of the original cluster, whose members may have the same IDs. If a running replica's declaration is
    /// mistaken for one of them and is deleted, the replica stores it again.
    /// </remarks>
    public bool HasStopped(ObjectReplicaDeclaration declaration) => declaration.MemberId == _host.Node.Status.NodeId.Value
        ? !scheduler.Runners.Any(runner => runner.Id == declaration.ReplicaId && runner.SupportedStateVersionMax is not null)
        : _host.Reader.Read(view => StoredRecordTable.ReadRestoreRecord(view).MayPredateRestore(declaration.StoredAtRevision, view.Revision))
            || (_host.Node.Members.List() is { Count: > 0 } members && members.All(member => member.NodeId.Value != declaration.MemberId));

    private async Task ExtendSchemaAsync()
    {
        for (int attempt = 0; attempt < AttemptsMax && localSchema is not null; attempt++)
        {
            await new ReadThreadAwaitable(_host.Node, default);
            ReplicaRosterView view = Refresh();
            if (view.StoredSchema is not null)
                localSchema.RequireSameEnumValues(view.StoredSchema);
            if (localSchema.ExtendStoredSchema(view.StoredSchema)?.Encode() is not { } mergedSchemaBytes)
                return;
            if (mergedSchemaBytes.Length > _host.PayloadBytesMax)
            {
                ObjectLogMessages.Warned(
                    _host.Logger,
                    $"The schema of the object '{keyLayout.ObjectName}' has {mergedSchemaBytes.Length} bytes and does not fit a request, so "
                    + "upgrades of the object are not checked. Raise RequestBytesMax.", null);
                return;
            }
            ReadOnlyMemory<byte> value = ObjectValueEnvelope.Encode(
                keyLayout.SchemaKey.Start.Span, isTransient: false, writer => writer.WriteBytes(mergedSchemaBytes));
            Transaction transaction =
                Transaction.When(Compare.ModRevision(keyLayout.SchemaKey).Equal(view.SchemaRevision)).Then(
                    Operation.Put(keyLayout.SchemaKey.Start, value));
            if ((await _host.TransactAsync(transaction).InPlace()).Succeeded)
                return;
        }
    }

    private async Task DeleteDeclarationsAsync(IEnumerable<ObjectReplicaDeclaration> stoppedReplicas)
    {
        foreach (ObjectReplicaDeclaration declaration in stoppedReplicas.ToArray())
        {
            KeyRange key = KeyRange.Single(keyLayout.DeclarationKey(declaration.MemberId, declaration.ReplicaId));
            await _host.TransactAsync(
                Transaction.When(Compare.ModRevision(key).Equal(declaration.StoredAtRevision)).Then(Operation.Delete(key))).InPlace();
        }
    }
}

/// <summary>The stored schema and the declarations at one revision.</summary>
internal sealed record ReplicaRosterView(
    long Revision, ObjectSchema? StoredSchema, long SchemaRevision, ObjectReplicaDeclaration? LocalDeclaration, PeerReplicaInfo[] Peers)
{
    public bool HasOtherBuilds { get; } = Peers.Any(static peer => peer.IsOtherBuild);

    /// <summary>The latest entry at which another replica waits for a snapshot; 0 for none.</summary>
    public long LatestPeerStallRevision { get; } = Peers.Select(static peer => peer.Declaration.StalledAtRevision).DefaultIfEmpty().Max();
}

/// <summary>Another replica's declaration, compared with this replica's.</summary>
internal sealed record PeerReplicaInfo(ObjectReplicaDeclaration Declaration, bool IsOtherBuild, bool HasDifferentSchema)
{
    /// <summary>The path of a property in the other replica's state that this build lacks, or null if there is none.</summary>
    public string? PeerOnlyPropertyPath { get; init; }

    /// <summary>Whether the other replica lacks a property of this build's state.</summary>
    public bool LacksLocalProperty { get; init; }
}
