using System.Globalization;
using RaftKv.Audit;
using RaftKv.Client;
using RaftKv.Client.Administration;
using RaftKv.Diagnostics;
using RaftKv.Etcd.Clients;
using RaftKv.Hosting.Work;
using RaftKv.Operations;
using RaftKv.Watch;
using MemberKind = RaftKv.Node.MemberKind;

namespace RaftKv.Cli.Clusters;

/// <summary>A cluster of RaftKv or etcd servers. It is reached through the client API, so authentication and permissions apply.</summary>
internal sealed class EtcdApiClusterAdmin(string[] endpoints, EtcdCredentials credentials) : IClusterAdmin
{
    private static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan DiagnosticsTimeout = TimeSpan.FromMinutes(1);

    // The longest that a client allows. The server gives up hashes that stall, and the client's pings detect a server that has failed.
    private static readonly TimeSpan HashesTimeout = TimeSpan.FromDays(1);

    // The server first waits for the snapshots of objects, and for the backup of the latest changes.
    private static readonly TimeSpan EraseTimeout = TimeSpan.FromMinutes(2);

    // The clients for single members, by URL.
    private readonly Dictionary<string, RaftKvClient> _memberClients = [];
    private RaftKvClient? _clusterClient;

    private RaftKvClient ClusterClient => _clusterClient ??= Connect(string.Join(',', endpoints), new RaftKvClientOptions().RequestTimeout);

    public async Task<IReadOnlyList<MemberStatusRow>> PollStatusesAsync(CancellationToken cancellationToken) =>
        await Task.WhenAll(endpoints.Select(url => QueryStatusAsync(url, cancellationToken))).ConfigureAwait(false);

    public async Task<IReadOnlyList<MemberStatusRow>> GetStatusesAsync(CancellationToken cancellationToken)
    {
        IReadOnlyList<MemberStatusRow> polledRows = await PollStatusesAsync(cancellationToken).ConfigureAwait(false);
        if (polledRows.Where(row => row.QueryFailure is null)
            .MaxBy(row => (row.Role != "learner", row.Term, row.IsLeader)) is not { } mostAuthoritativeRow)
            return polledRows;
        IReadOnlyList<ClusterMember> members =
            await ClientFor(mostAuthoritativeRow.Address).Administration.ListMembersAsync(serializable: true, cancellationToken)
                .ConfigureAwait(false);
        MemberStatusRow[] statusRows = await Task.WhenAll(
            members.Select(member => FindMemberStatusAsync(member, polledRows, cancellationToken))).ConfigureAwait(false);
        long? leaderAppliedIndex = statusRows.Where(row => row.IsLeader).MaxBy(row => row.Term)?.AppliedIndex;
        return
        [
            .. statusRows.Select(
                row => row.QueryFailure is null && leaderAppliedIndex is { } leaderIndex
                    ? row with { EntriesBehindLeader = Math.Max(0, leaderIndex - row.AppliedIndex) }
                    : row),
            .. polledRows.Where(row => row.QueryFailure is null && statusRows.All(member => member.Id != row.Id)).Select(
                row => row with { Role = "no member" }),
        ];
    }

    public async Task<IReadOnlyList<ListedMember>> ListMembersAsync(CancellationToken cancellationToken) =>
        [.. (await ClusterClient.Administration.ListMembersAsync(serializable: true, cancellationToken).ConfigureAwait(false))
            .Select(ToListedMember)];

    public async Task<string> GetDiagnosticsJsonAsync(MemberStatusRow member, bool withHashes, CancellationToken cancellationToken)
    {
        await using RaftKvClient client = Connect(member.Address, withHashes ? HashesTimeout : DiagnosticsTimeout);
        return await client.Administration.CollectFactsAsync(withHashes, cancellationToken).ConfigureAwait(false);
    }

    public async Task<string> GetStartupDiagnosticsJsonAsync(MemberStatusRow member, CancellationToken cancellationToken) =>
        await StartingServerClient.TryCollectFactsAsync(ClientFor(member.Address).Administration.FirstEndpointUrl, credentials, cancellationToken)
            .ConfigureAwait(false) ?? throw member.QueryFailure!;

    public async Task<(string Id, string Next)?> ChangeMembersAsync(MembershipOrder change, CancellationToken cancellationToken)
    {
        ulong memberId = unchecked((ulong)change.Member);
        switch (change.Action)
        {
            case MembershipAction.Add or MembershipAction.AddLearner when change.Member != 0:
                throw new IOException("Servers generate their member IDs; remove --id.");
            case MembershipAction.Add or MembershipAction.AddLearner:
                return await AddMemberAsync(
                    RequirePeerUrl(change), change.Action == MembershipAction.AddLearner, cancellationToken).ConfigureAwait(false);
            case MembershipAction.Remove when change.Force:
                throw new IOException("--force is not supported for servers; start them with --strict-reconfig-check=false instead.");
            case MembershipAction.Remove:
                await ClusterClient.Administration.RemoveMemberAsync(memberId, cancellationToken).ConfigureAwait(false);
                return null;
            case MembershipAction.Promote:
                await ClusterClient.Administration.PromoteMemberAsync(memberId, cancellationToken).ConfigureAwait(false);
                return null;
            case MembershipAction.Move:
                await ClusterClient.Administration.MoveMemberAsync(memberId, RequirePeerUrl(change), cancellationToken).ConfigureAwait(false);
                return null;
            case MembershipAction.ActivateFormat:
                throw new IOException(
                    "Servers activate a new format automatically when all of them support it. If they have --activate-formats=false, restart them "
                    + "one by one without that flag.");
            default:
                throw new IOException("The etcd API does not support this change. Remove the member, then add a new one.");
        }
    }

    public async Task MoveLeaderAsync(ListedMember member, CancellationToken cancellationToken)
    {
        IReadOnlyList<MemberStatusRow> statusRows = await GetStatusesAsync(cancellationToken).ConfigureAwait(false);
        MemberStatusRow leader = statusRows.Where(row => row.IsLeader).MaxBy(row => row.Term)
            ?? throw new IOException("The leader is unreachable, and only the leader can transfer leadership. If the cluster has a leader, "
                + "add its address to --endpoints.");
        await ClientFor(leader.Address).Administration.MoveLeaderAsync(unchecked((ulong)member.Id), cancellationToken).ConfigureAwait(false);
    }

    public async Task ReadRangeAsync(KeyRange range, RangeOptions options, Action<KeyValue> onPair, CancellationToken cancellationToken)
    {
        await foreach (KeyValue pair in ClusterClient.EnumerateAsync(range, options, cancellationToken).ConfigureAwait(false))
            onPair(pair);
    }

    public Task<long> CountAsync(KeyRange range, CancellationToken cancellationToken) =>
        ClusterClient.CountAsync(range, null, cancellationToken).AsTask();

    public async Task WatchAsync(KeyRange range, long fromRevision, Action<WatchBatch> onBatch, CancellationToken cancellationToken)
    {
        await foreach (WatchBatch batch in OperatorWatch.FollowAsync(ClusterClient, range, fromRevision, cancellationToken).ConfigureAwait(false))
            onBatch(batch);
    }

    public Task<OperatorResponse> WriteKeysAsync(OperatorRequest request, CancellationToken cancellationToken) =>
        new OperatorKeyWriter(ClusterClient).RunAsync(request, cancellationToken);

    public Task<DeleteResult> DeleteAsync(KeyRange range, CancellationToken cancellationToken) =>
        ClusterClient.DeleteAsync(range, null, cancellationToken).AsTask();

    public Task CompactAsync(long revision, CancellationToken cancellationToken) =>
        ClusterClient.CompactAsync(revision, cancellationToken).AsTask();

    public async Task<string> StartErasureAsync(bool isForced, CancellationToken cancellationToken)
    {
        await using RaftKvClient client = Connect(string.Join(',', endpoints), EraseTimeout);
        try
        {
            return await client.Administration.StartErasureAsync(isForced, cancellationToken).ConfigureAwait(false);
        }
        catch (RaftKvException refusal) when (refusal.Error == RaftKvError.FormatNotActive)
        {
            throw new IOException(
                "Nothing was erased, because the cluster has not activated the format that an erasure needs. Upgrade all members, restart them "
                + "without --activate-formats=false (applications: run raftkv activate-format), and erase again. You cannot roll back afterward.",
                refusal);
        }
    }

    public Task<string> DismissFormerMembersAsync(long[] memberIds, CancellationToken cancellationToken) =>
        ClusterClient.Administration.DismissFormerMembersAsync(memberIds, cancellationToken);

    public Task<string> GetErasureStatusAsync(CancellationToken cancellationToken) =>
        ClusterClient.Administration.GetErasureStatusAsync(cancellationToken);

    public async Task<WorkResponse> RunJobOrQueueOperationAsync(OperatorRequest request, CancellationToken cancellationToken)
    {
        await using RaftKvClient client = Connect(string.Join(',', endpoints), new RaftKvClientOptions().RequestTimeout, request.Operation);
        Hosting.WorkPrefix prefix = new(request.WorkPrefix ?? Hosting.WorkPrefix.DefaultValue);
        return await new JobAndQueueAdminHandler(client, TimeProvider.System, prefix).RunAsync(request, cancellationToken).ConfigureAwait(false);
    }

    public Task<IReadOnlyList<string>> DisarmAlarmsAsync(CancellationToken cancellationToken) =>
        ClusterClient.Administration.DisarmAsync(cancellationToken);

    public Task BackupAsync(Stream destination, bool serializable, Action<long, long> progress, CancellationToken cancellationToken) =>
        endpoints is [var url]
            ? ClientFor(url).Administration.BackupWithProgressAsync(destination, progress, cancellationToken)
            : throw new IOException(ServerConnectionOptions.OneEndpointRequiredMessage);

    public async ValueTask DisposeAsync()
    {
        foreach (RaftKvClient client in _memberClients.Values)
            await client.DisposeAsync().ConfigureAwait(false);
        if (_clusterClient is not null)
            await _clusterClient.DisposeAsync().ConfigureAwait(false);
    }

    private async Task<(string Id, string Next)> AddMemberAsync(string url, bool isLearner, CancellationToken cancellationToken)
    {
        // List the members first. After the change, an etcd cluster may have no quorum until the new member runs.
        IReadOnlyList<ClusterMember> existingMembers = await ClusterClient.Administration.ListMembersAsync(cancellationToken).ConfigureAwait(false);
        ClusterMember addedMember = await ClusterClient.Administration.AddMemberAsync(url, isLearner, cancellationToken).ConfigureAwait(false);
        IEnumerable<string> peerEntries = existingMembers.SelectMany(
            other => other.PeerUrls.Select(peerUrl => $"{(other.Name.Length > 0 ? other.Name : FormatId(other.Id))}={peerUrl}"));
        return (FormatId(addedMember.Id), "Start it with an empty directory, a unique NAME and --name=NAME --initial-cluster-state=existing "
            + $"--initial-advertise-peer-urls={url} --initial-cluster={string.Join(',', peerEntries)},NAME={url}");
    }

    private async Task<MemberStatusRow> FindMemberStatusAsync(
        ClusterMember member, IReadOnlyList<MemberStatusRow> polledRows, CancellationToken cancellationToken)
    {
        ListedMember listedMember = ToListedMember(member);
        // If any given endpoint uses TLS, never send the password over a connection without TLS.
        bool needsTls = endpoints.Any(IsHttpsUrl);
        MemberStatusRow? row = polledRows.FirstOrDefault(row => row.Id == listedMember.Name);
        foreach (string url in member.ClientUrls.Where(url => IsHttpsUrl(url) || (!needsTls && url.StartsWith("http://", StringComparison.Ordinal))))
        {
            if (row is { QueryFailure: null })
                break;
            row = polledRows.FirstOrDefault(row => row.Address == url) ?? await QueryStatusAsync(url, cancellationToken).ConfigureAwait(false);
            if (row.QueryFailure is null && row.Id != listedMember.Name)
            {
                row = UnreachableRow(
                    url, $"Member {row.Id} responds at the URL that this member advertises; add this member's own URL to --endpoints.");
            }
        }
        row ??= UnreachableRow("", member.ClientUrls.Count == 0 ? "It has not started." : "The member advertises no URL with the scheme of "
            + "--endpoints; add its URL to --endpoints.");
        return row with { MembershipEntry = listedMember };
    }

    private async Task<MemberStatusRow> QueryStatusAsync(string url, CancellationToken cancellationToken)
    {
        EndPointStatus status = (await ClientFor(url).Administration.GetStatusAsync(waits: false, cancellationToken).ConfigureAwait(false))[0];
        return status.Failure is not null ? new MemberStatusRow(url) { QueryFailure = status.Failure } : new MemberStatusRow(url)
        {
            Id = FormatId(status.MemberId),
            ClusterId = FormatId(status.ClusterId),
            Role = status.LeaderId == status.MemberId ? "leader" : status.IsLearner ? "learner" : "follower",
            LeaderId = status.LeaderId == 0 ? null : FormatId(status.LeaderId),
            Term = (long)status.Term,
            AppliedIndex = (long)status.Applied,
            Revision = status.Revision,
            StoreBytes = status.StoreBytes,
            IsReady = status.LeaderId != 0,
            Errors = status.Errors,
        };
    }

    private RaftKvClient ClientFor(string url)
    {
        lock (_memberClients)
            return _memberClients.TryGetValue(url, out RaftKvClient? cachedClient) ? cachedClient : _memberClients[url] = Connect(url, StatusTimeout);
    }

    private RaftKvClient Connect(string urls, TimeSpan timeout, string? auditCommandName = null) => new(new RaftKvClientOptions
    {
        // Monitoring polls the status of jobs and queues, and its reads would flood the audit trail.
        OperatorOsAccount = AuditTrail.IsStatusQuery(auditCommandName) ? null : AuditEntry.ProcessOsAccount,
        CommandNameForAudit = auditCommandName,
        EndPoints = urls,
        TrustedCaFile = credentials.TrustedRootsFile,
        CertificateFile = credentials.CertificateFile,
        KeyFile = credentials.CertificateFile is { } certificateFile ? credentials.KeyFile ?? certificateFile : null,
        User = credentials.User,
        Password = credentials.User is null ? null : credentials.Password,
        RequestTimeout = timeout,
        ConnectTimeout = StatusTimeout,
    });

    private static MemberStatusRow UnreachableRow(string url, string reason) =>
        new(url) { QueryFailure = new RaftKvException(reason, WriteOutcome.NotApplied) };

    private static ListedMember ToListedMember(ClusterMember member) => ListedMember.FromEntry(
        new MemberEntry
        {
            Member = unchecked((long)member.Id),
            Kind = member.IsLearner ? MemberKind.Learner : MemberKind.Voter,
            Address = string.Join(',', member.PeerUrls),
        },
        FormatId(member.Id),
        member.Name);

    private static string RequirePeerUrl(MembershipOrder change) => change.Address!.Contains("://", StringComparison.Ordinal)
        ? change.Address
        : throw new IOException($"A server's peer address is a URL, such as http://{change.Address}.");

    private static bool IsHttpsUrl(string url) => url.StartsWith("https://", StringComparison.Ordinal);

    private static string FormatId(ulong id) => id.ToString("x", CultureInfo.InvariantCulture);
}
