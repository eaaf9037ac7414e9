using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography.X509Certificates;
using RaftKv.Calls;
using RaftKv.Node;
using RaftKv.Node.Transport;
using RaftKv.Storage;

namespace RaftKv.Diagnostics;

/// <summary>Collects this member's diagnostic data.</summary>
/// <param name="node">The member.</param>
/// <param name="machine">The member's state machine.</param>
/// <param name="reader">Reads the store.</param>
/// <param name="options">The store's options.</param>
/// <param name="getStoreStatus">Returns the member's status.</param>
/// <param name="addComponentFacts">Adds the facts of higher-level components. It must not read files.</param>
/// <param name="getBackupStatus">Returns the backup status.</param>
internal sealed class MemberFactsCollector(
    IRaftNode node, KeyValueStateMachine machine, StoreReader reader, KeyValueStoreOptions options, Func<KeyValueStoreStatus> getStoreStatus,
    Action<MemberFacts> addComponentFacts, Func<BackupStatus?> getBackupStatus)
{
    /// <summary>The maximum length of each list, so that the facts fit in a datagram.</summary>
    public const int ListedItemsMax = 256;

    private const int HashStepsPerStopCheck = 4096;
    private const int ListedSettingsMax = 10;
    private const int ListedSettingKeyLengthMax = 200;

    private readonly DiskUsageMeter _diskUsageMeter = options.Storage is null ? new(options.DataDirectory, options.LogDirectory) : new();

    // Only one hash runs at a time.
    private long _hashProgress;

    /// <summary>Additional certificates to monitor, by purpose. The certificates for connections between members are always monitored.</summary>
    public ConcurrentDictionary<string, Func<X509Certificate2Collection>> CertificateSourcesByPurpose { get; } = new();

    /// <summary>Each function returns the refused keys under one prefix of live settings.</summary>
    public ConcurrentQueue<Func<IReadOnlyList<string>>> RefusedSettingSources { get; } = new();

    /// <summary>Returns the facts that are available without reading any file.</summary>
    public MemberFacts CollectWithoutDiskAccess()
    {
        KeyValueStoreStatus storeStatus = getStoreStatus();
        RaftNodeStatus status = storeStatus.NodeStatus!;
        MemberFacts facts = new()
        {
            Id = status.NodeId.Value,
            Host = Environment.MachineName,
            Zone = options.Zone,
            Process = Environment.ProcessId,
            Time = TimeProvider.System.GetUtcNow(),
            Term = status.Raft.Term.Value,
            Leader = status.StopReason is null ? storeStatus.Leader?.Value : null,
            LastTerm = status.Raft.Last.Term.Value,
            LastIndex = status.Raft.Last.Index.Value,
            Committed = status.Raft.Commit.Value,
            Applied = status.Applied.Value,
            Revision = storeStatus.Revision,
            CompactedRevision = storeStatus.CompactedRevision,
            StoreBytes = storeStatus.StoreBytes,
            StoreBytesUsed = storeStatus.StoreBytesUsed,
            HistoryWarning = storeStatus.HistoryWarning,
            Conflict = storeStatus.Conflict,
            QuotaBytes = Machine.StoreSpaceMonitor.QuotaOf(options.StoreBytesMax),
            VotersWanted = options is { Peers: null, PeerSource: null } ? 0 : options.Voters,
            MemoryBytes = Environment.WorkingSet,
            Fault = status.StopReason?.Message,
            HashProgress = Volatile.Read(ref _hashProgress),
            IsWitness = status.IsWitness,
            IsWitnessErased = machine.Erasure.LogEraser?.IsWitnessErased,
            UnerasableData = machine.Erasure.LogEraser?.UnerasableDataDescription,
            IsRebuilding = status.IsRebuilding,
            IsRepairing = status.IsRepairing,
            Health = status.Health is { } health
                ? new HealthFacts(health.FailuresTolerated, [.. health.Absent.Take(ListedItemsMax).Select(static id => id.Value)], health.Activity)
                : null,
            Peers =
            [
                .. node.Members.List().Where(static member => member is { Match: not null, Lag: not null }).Take(ListedItemsMax)
                    .Select(static member => new PeerFacts(member.NodeId.Value, member.Match!.Value.Value, member.Lag!.Value)),
            ],
            Alarms = [.. machine.Metadata.Alarms.Select(static alarm => new AlarmFacts(alarm.Kind.ToString(), alarm.EndsByItself)).Distinct()],
        };
        AddUnrepairableDamage(facts);
        if (RefusedSettingSources.SelectMany(static getKeys => getKeys()).Distinct().ToArray() is { Length: > 0 } keys)
            facts.RefusedSettings = new(keys.Length, [.. keys.Where(static key => key.Length <= ListedSettingKeyLengthMax).Take(ListedSettingsMax)]);
        addComponentFacts(facts);
        return facts;
    }

    /// <summary>Returns all facts, including those that need disk access.</summary>
    /// <param name="hashRevision">The revision up to which the history is hashed; 0 for no hash.</param>
    public MemberFacts CollectAll(long hashRevision)
    {
        MemberFacts facts = CollectWithoutDiskAccess();
        (facts.DirectoryBytes, facts.FreeBytes) = _diskUsageMeter.Measure();
        facts.CopyOnWriteFileSystem = _diskUsageMeter.FindCopyOnWriteFileSystem();
        AddCertificates(facts);
        if (getBackupStatus() is { } backup)
            facts.Backup = new(backup.IsOverdue, backup.LastGood is null ? null : backup.Age.TotalSeconds, backup.Revision, backup.Failure);
        if (hashRevision > 0)
            AddHash(facts, hashRevision);
        return facts;
    }

    private void AddHash(MemberFacts facts, long revision)
    {
        try
        {
            long hashMemoryBytesMax = options.DivideMemoryBudget().AnswerBytes;
            facts.Hash = reader.Read(readView =>
                readView.TryHash(
                    revision, Machine.TransientValueRuleRecords.ReadAll(readView), hashMemoryBytesMax, CountHashStep,
                    out uint hash) == Storage.Mvcc.RevisionStatus.Ok
                    ? new HashFacts(readView.CompactedRevision, revision, hash)
                    : null);
        }
        catch (RaftKvException e)
        {
            // Any other failure means that the member is stopping or its store is being replaced. The other facts already show that.
            facts.Damage = (e.InnerException as StorageException)?.Message;
            AddUnrepairableDamage(facts);
        }
    }

    private void AddUnrepairableDamage(MemberFacts facts)
    {
        if (machine.StoreFile.IsOpen && Machine.UnrepairableDamage.Describe(node, machine.Store) is not null)
            (facts.Damage, facts.IsDamageUnrepairable) = (machine.Store.CorruptionError?.Message, true);
    }

    // The hash of a large store takes minutes, and closing the store waits for its readers.
    private void CountHashStep()
    {
        if (Interlocked.Increment(ref _hashProgress) % HashStepsPerStopCheck == 0 && node.Status.StopReason is { } reason)
            throw new RaftKvException(reason.Message, WriteOutcome.NotApplied) { Error = reason.Error };
    }

    [SuppressMessage("Design", "CA1031", Justification = "The sources are the application's code, and what they throw is a fact.")]
    private void AddCertificates(MemberFacts facts)
    {
        List<CertificateFacts> certificateFacts = [];
        try
        {
            if (options.Certificates is { } certificateSource)
            {
                certificateFacts.AddRange(
                    ChainOf(certificateSource.Current()).Concat(ChainOf(certificateSource.CurrentForDialing())).Select(
                        certificate => ToCertificateFacts("members", certificate)));
            }
            foreach ((string purpose, Func<X509Certificate2Collection> getCertificates) in CertificateSourcesByPurpose)
                certificateFacts.AddRange(getCertificates().Select(certificate => ToCertificateFacts(purpose, certificate)));
        }
        catch (Exception e)
        {
            facts.CertificateFailure = e.Message;
        }
        facts.Certificates = [.. certificateFacts.Distinct().OrderBy(static certificate => certificate.NotAfter).Take(16)];
    }

    // Includes only the root of this member's own chain, because an old root may stay trusted for a while after a renewal.
    private static IEnumerable<X509Certificate2> ChainOf(TransportCertificates certificates)
    {
        X509Certificate2[] chain = [certificates.Certificate, .. certificates.Intermediates];
        return chain.Concat(
            certificates.TrustedRoots.Where(root => root.Subject == chain[^1].Issuer).OrderBy(static root => root.NotAfter).TakeLast(1));
    }

    private static CertificateFacts ToCertificateFacts(string purpose, X509Certificate2 certificate) =>
        new(purpose, certificate.Subject, certificate.NotBefore.ToUniversalTime(), certificate.NotAfter.ToUniversalTime());
}
