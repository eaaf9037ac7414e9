using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using RaftKv.Node;
using RaftKv.Operations;
using RaftKv.Raft;

namespace RaftKv.Diagnostics;

/// <summary>Collects the diagnostic data that <c>raftkv doctor</c> and the console evaluate.</summary>
internal sealed class StoreDiagnostics
{
    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(2);

    // How long a hash may go without progress.
    private static readonly TimeSpan HashStallTimeout = TimeSpan.FromSeconds(30);

    private readonly IRaftNode _node;
    private readonly MemberFactsCollector _factsCollector;

    internal StoreDiagnostics(IRaftNode node, string clusterId, MemberFactsCollector factsCollector)
    {
        (_node, ClusterId, _factsCollector) = (node, clusterId, factsCollector);
        DiagnosticsExchange = new MemberDiagnosticsExchange(
            node, request => request.LeaseIds is { } leaseIds ? DescribeOwnLeases(leaseIds) : factsCollector.CollectAll(request.HashRevision));
    }

    /// <inheritdoc cref="KeyValueStoreOptions.ClusterId"/>
    public string ClusterId { get; }

    /// <summary>Returns the name to show to operators for a member. The function must be fast and must not throw.</summary>
    /// <value>By default, the member's ID in decimal. A server uses hexadecimal, as etcd does.</value>
    public Func<NodeId, string> NameOf { get; set; } = static member => member.ToString();

    internal MemberDiagnosticsExchange DiagnosticsExchange { get; }

    /// <summary>Returns a server's <c>--name</c>, or an empty string if the member has none.</summary>
    internal Func<NodeId, string> ServerNameOf { get; set; } = static _ => "";

    /// <summary>Returns the uses of those of the given leases that this member's process holds. It must be fast and must not throw.</summary>
    internal Func<HashSet<long>, LeaseUse[]> GetLeaseUses { get; set; } = static _ => [];

    /// <summary>Lists up to the given number of leases that this process holds. Null until a lock or an election is first used.</summary>
    internal Func<int, long[]>? GetHeldLeaseIds { get; set; }

    /// <summary>Collects diagnostic data from all members. It works without a leader, and writes nothing.</summary>
    /// <param name="withHashes">Whether each member also hashes its history up to a common revision. This reads the whole store.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>
    /// JSON that contains no keys, values or secrets. Later releases may add fields. A member is omitted if it does not respond within two seconds,
    /// and a hash is omitted if it makes no progress for 30 seconds.
    /// </returns>
    [AsyncMethodBuilder(typeof(ApplicationTaskBuilder<>))]
    public async Task<string> CollectAsync(bool withHashes, CancellationToken cancellationToken = default) =>
        SerializeWithoutKeys(await CollectFactsAsync(withHashes, cancellationToken).InPlace());

    /// <summary>Also includes the keys of refused settings, for callers that may list keys.</summary>
    internal async Task<string> CollectWithKeysAsync(bool withHashes, CancellationToken cancellationToken = default) =>
        JsonSerializer.Serialize(await CollectFactsAsync(withHashes, cancellationToken).InPlace(), DiagnosticsJsonContext.Default.ClusterFacts);

    /// <summary>
    /// Collects facts for a server that has not caught up. A member with newer data may have turned authentication on, so only its position in the
    /// log is reported. Returns null if a member knows a leader, because the cluster cannot be judged without the leader's facts.
    /// </summary>
    internal async Task<string?> CollectWithoutLeaderAsync(CancellationToken cancellationToken)
    {
        (NodeId self, long applied) = (_node.Status.NodeId, _node.Status.Applied.Value);
        ClusterFacts facts = await CollectFactsAsync(withHashes: false, cancellationToken).InPlace();
        if (facts.Answers.Any(static report => report.Leader is not null))
            return null;
        facts.Answers = [.. facts.Answers.Select(report => report.Id == self.Value || report.Applied <= applied ? report : report.ToLogPosition())];
        return SerializeWithoutKeys(facts);
    }

    /// <summary>Adds a function that returns the keys of refused live settings. It must be fast and must not throw.</summary>
    internal void AddRefusedSettings(Func<IReadOnlyList<string>> getKeys) => _factsCollector.RefusedSettingSources.Enqueue(getKeys);

    /// <summary>Returns the facts of the members that respond in time. Members that the leader reports as absent are not awaited.</summary>
    internal Task<List<MemberFacts>> QueryAsync(NodeId[] members, CancellationToken cancellationToken) =>
        QueryAsync(members, leaseIds: null, cancellationToken);

    /// <summary>Asks all members which of some leases they use. A response to about 500 leases fits a datagram.</summary>
    internal Task<List<MemberFacts>> QueryLeaseUsesAsync(long[] leaseIds, CancellationToken cancellationToken) => leaseIds.Length == 0
        ? Task.FromResult<List<MemberFacts>>([])
        : QueryAsync([.. _node.Members.List().Select(static member => member.NodeId)], leaseIds, cancellationToken);

    private MemberFacts DescribeOwnLeases(long[] leaseIds) => new()
    {
        Id = _node.Status.NodeId.Value,
        Host = Environment.MachineName,
        Process = Environment.ProcessId,
        LeaseUses = GetLeaseUses([.. leaseIds]),
    };

    private Task<List<MemberFacts>> QueryAsync(NodeId[] members, long[]? leaseIds, CancellationToken cancellationToken)
    {
        RaftNodeStatus status = _node.Status;
        NodeId[] expectedMembers = [.. members.Where(member => member == status.NodeId || status.Health?.Absent.Contains(member) != true)];
        return DiagnosticsExchange.QueryAsync(members, expectedMembers, 0, QueryTimeout, cancellationToken, leaseIds: leaseIds);
    }

    private static string SerializeWithoutKeys(ClusterFacts facts)
    {
        foreach (MemberFacts report in facts.Answers)
            report.RefusedSettings = report.RefusedSettings is { } refused ? refused with { Keys = [] } : null;
        return JsonSerializer.Serialize(facts, DiagnosticsJsonContext.Default.ClusterFacts);
    }

    private async Task<ClusterFacts> CollectFactsAsync(bool withHashes, CancellationToken cancellationToken)
    {
        RaftNodeStatus status = _node.Status;
        ListedMember[] members = [.. _node.Members.List().Select(member => ListedMember.FromEntry(MemberEntry.Of(member), NameOf(member.NodeId)))];
        List<MemberFacts> reports = [];
        if (status.StopReason is null)
        {
            NodeId[] membersToQuery =
            [
                .. members.OrderBy(static member => !member.Votes).Select(static member => new NodeId(member.Id)).Prepend(status.NodeId).Distinct()
                    .Take(MemberFactsCollector.ListedItemsMax),
            ];
            reports = await QueryAsync(membersToQuery, cancellationToken).InPlace();
            if (withHashes)
                await AddHashesAsync(reports, cancellationToken).InPlace();
        }
        if (reports.All(report => report.Id != status.NodeId.Value))
            reports.Add(_factsCollector.CollectWithoutDiskAccess());
        return new ClusterFacts
        {
            Cluster = ClusterId,
            Reporter = status.NodeId.Value,
            Members = members,
            Answers = reports,
        };
    }

    /// <summary>Adds certificates to monitor for expiry, in addition to <see cref="MemberOptionsBase.Certificates"/>.</summary>
    /// <param name="purpose">Who the certificates are presented to, such as "clients". A later call with the same purpose replaces this one.</param>
    /// <param name="current">Returns the certificates in use. It is called on any thread, each time diagnostic data is collected.</param>
    public void AddCertificates(string purpose, Func<X509Certificate2Collection> current)
    {
        ArgumentException.ThrowIfNullOrEmpty(purpose);
        ArgumentNullException.ThrowIfNull(current);
        _factsCollector.CertificateSourcesByPurpose[purpose] = current;
    }

    /// <summary>Returns the space that the leader's store uses, or without a leader that of the largest other store. 0 means no response.</summary>
    internal async Task<long> QueryOtherStoreBytesAsync()
    {
        NodeId self = _node.Status.NodeId;
        NodeId[] members = _node.Leader is { } leader && leader != self
            ? [leader]
            : [.. _node.Members.List().Select(static member => member.NodeId).Where(member => member != self)];
        List<MemberFacts> reports = await DiagnosticsExchange.QueryAsync(members, members, 0, QueryTimeout, CancellationToken.None).InPlace();
        return reports.Select(static report => report.StoreBytesUsed).DefaultIfEmpty().Max();
    }

    /// <summary>Returns the member's name, if it has one, and its ID, as <c>raftkv status</c> lists them.</summary>
    internal string LabelOf(NodeId member) => ServerNameOf(member) is { Length: > 0 } name ? $"{name} ({NameOf(member)})" : NameOf(member);

    // Hashes at the newest revision that all members have. Skips members that lag behind another member's compacted revision.
    private async Task AddHashesAsync(List<MemberFacts> reports, CancellationToken cancellationToken)
    {
        long compactedRevision = reports.Select(static report => report.CompactedRevision).DefaultIfEmpty().Max();
        MemberFacts[] eligibleReports = [.. reports.Where(report => report.Revision >= Math.Max(1, compactedRevision) && !report.IsRebuilding)];
        if (eligibleReports.Length == 0)
            return;
        NodeId[] membersToQuery = [.. eligibleReports.Select(static report => new NodeId(report.Id))];
        long revision = eligibleReports.Min(static report => report.Revision);
        Dictionary<long, long> progressById = eligibleReports.ToDictionary(static report => report.Id, static report => report.HashProgress);
        foreach (MemberFacts hashReport in await DiagnosticsExchange.QueryAsync(
            membersToQuery, membersToQuery, revision, HashStallTimeout, cancellationToken, IsAnyHashingAsync).InPlace())
        {
            if (reports.Find(report => report.Id == hashReport.Id) is { } originalReport)
                (originalReport.Hash, originalReport.Damage) = (hashReport.Hash, hashReport.Damage);
        }

        async Task<bool> IsAnyHashingAsync(NodeId[] members)
        {
            List<MemberFacts> latestReports = await DiagnosticsExchange.QueryAsync(members, members, 0, QueryTimeout, cancellationToken).InPlace();
            bool isAnyHashing = latestReports.Exists(report => report.HashProgress > progressById[report.Id]);
            latestReports.ForEach(report => progressById[report.Id] = report.HashProgress);
            return isAnyHashing;
        }
    }
}
