using System.Globalization;
using System.Net;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Work;
using RaftKv.Node;
using RaftKv.Operations;
using RaftKv.Raft;
using RaftKv.Watch;

namespace RaftKv.Cli.Clusters;

/// <summary>The cluster of an application, reached through the members' peer addresses.</summary>
internal sealed class EmbeddedClusterAdmin(IReadOnlyList<EndPoint> seedAddresses, OperatorAccess access) : IClusterAdmin
{
    // The members that responded, by ID. Through a tunnel, their addresses differ from the recorded ones.
    private readonly Dictionary<string, MemberAdminClient> _reachableClientsById = [];
    private StatusQueryResult? _chosenMemberResponse;

    public async Task<IReadOnlyList<MemberStatusRow>> GetStatusesAsync(CancellationToken cancellationToken)
    {
        List<StatusQueryResult> responses = await QueryAllStatusesAsync(cancellationToken).ConfigureAwait(false);
        foreach (StatusQueryResult response in responses.Where(response => response.Status is not null))
            _reachableClientsById[FormatId(response.Status!.Member)] = response.Client;
        IReadOnlyList<MemberEntry> memberEntries = FindMostAuthoritative(responses)?.Status!.Members ?? [];
        List<MemberStatusRow> rows = [];
        foreach (MemberEntry entry in memberEntries)
        {
            StatusQueryResult? responseById = responses.Find(response => response.Status?.Member == entry.Member);
            StatusQueryResult? responseByAddress = responses.Find(response => response.Address == entry.Address);
            MemberStatusRow row = responseById is not null
                ? Describe(responseById, entry)
                : new MemberStatusRow(entry.Address ?? "") { QueryFailure = responseByAddress?.Failure ?? MemberMissingError(responseByAddress) };
            rows.Add(row with { MembershipEntry = Describe(entry) with { Zone = responseById?.Status!.Zone }, EntriesBehindLeader = entry.Lag });
        }
        // Also list nodes that respond but are not members. Omit unreachable addresses that belong to no member, because they may just be unused.
        rows.AddRange(responses.Where(response => response.Status is { } status && memberEntries.All(entry => entry.Member != status.Member))
            .DistinctBy(response => response.Status!.Member).Select(response => Describe(response, null)));
        return rows.Count > 0 ? rows : [.. responses.Select(response => new MemberStatusRow(response.Address) { QueryFailure = response.Failure })];
    }

    public async Task<IReadOnlyList<ListedMember>> ListMembersAsync(CancellationToken cancellationToken)
    {
        MemberStatus status = (await ChooseFirstReadyMemberAsync(cancellationToken).ConfigureAwait(false)).Status!;
        // Each member knows only its own zone. Asking all of them waits for unreachable ones, so do that only in a cluster that has zones.
        return status.Zone is null
            ? [.. status.Members.Select(Describe)]
            : [.. (await GetStatusesAsync(cancellationToken).ConfigureAwait(false)).Select(row => row.MembershipEntry).OfType<ListedMember>()];
    }

    public Task<string> GetDiagnosticsJsonAsync(MemberStatusRow member, bool withHashes, CancellationToken cancellationToken) =>
        _reachableClientsById[member.Id].GetDiagnosticsJsonAsync(withHashes, cancellationToken);

    public async Task<(string Id, string Next)?> ChangeMembersAsync(MembershipOrder change, CancellationToken cancellationToken)
    {
        bool addsMember = change.Action is MembershipAction.Add or MembershipAction.AddLearner or MembershipAction.Replace;
        if (addsMember && change.Member == 0)
        {
            throw new IOException(
                "--id is missing. Give the new member a NodeId that the cluster has never used. If the application uses Peers, skip this command and "
                + "start the new replica.");
        }
        MemberAdminClient client = await GetAnyMemberClientAsync(cancellationToken).ConfigureAwait(false);
        // Send the removal to another member, because the removed one may stop before it responds.
        if (change.Action == MembershipAction.Remove && _chosenMemberResponse!.Status!.Member == change.Member)
        {
            List<StatusQueryResult> responses = await QueryAllStatusesAsync(cancellationToken).ConfigureAwait(false);
            client = responses.Find(other => other.Status is { Leader: not null } status && status.Member != change.Member)?.Client ?? client;
        }
        await client.ChangeMembersAsync(change, cancellationToken).ConfigureAwait(false);
        return addsMember ? (FormatId(change.Member), $"Start it with an empty directory, NodeId {change.Member} and JoinsExisting.") : null;
    }

    public async Task MoveLeaderAsync(ListedMember member, CancellationToken cancellationToken) =>
        await (await GetAnyMemberClientAsync(cancellationToken).ConfigureAwait(false)).MoveLeaderAsync(member.Id, cancellationToken)
            .ConfigureAwait(false);

    public async Task ReadRangeAsync(KeyRange range, RangeOptions options, Action<KeyValue> onPair, CancellationToken cancellationToken) =>
        await (await GetAnyMemberClientAsync(cancellationToken).ConfigureAwait(false)).ReadAsync(
            range, options, onPair, cancellationToken).ConfigureAwait(false);

    public async Task<long> CountAsync(KeyRange range, CancellationToken cancellationToken) =>
        await (await GetAnyMemberClientAsync(cancellationToken).ConfigureAwait(false)).CountAsync(range, cancellationToken).ConfigureAwait(false);

    public async Task WatchAsync(KeyRange range, long fromRevision, Action<WatchBatch> onBatch, CancellationToken cancellationToken)
    {
        HashSet<long> failedMembers = [];
        for (StatusQueryResult? member = await ChooseFirstReadyMemberAsync(cancellationToken).ConfigureAwait(false); ;)
        {
            (MemberStatus status, long batchCount) = (member.Status!, 0);
            void OnBatch(WatchBatch batch)
            {
                onBatch(batch);
                (fromRevision, batchCount) = (batch.Revision + 1, batchCount + 1);
            }
            try
            {
                await member.Client.WatchAsync(range, fromRevision, OnBatch, cancellationToken).ConfigureAwait(false);
                return;
            }
            // A failure without a code, such as a compacted revision, concerns the request and not the member.
            catch (RaftKvException failure) when (failure.Error != RaftKvError.Unspecified)
            {
                // The first batch only announces the start. After a watch that got further, each member has another chance.
                if (batchCount > 1)
                    failedMembers.Clear();
                else
                    failedMembers.Add(status.Member);
                // The given addresses may all be gone, so also try those that the member knew.
                IEnumerable<EndPoint> knownAddresses = status.Members
                    .Select(entry => MemberEndPoint.TryParse(entry.Address ?? "", out EndPoint? address) ? address : null).OfType<EndPoint>();
                List<StatusQueryResult> responses =
                    await QueryAllStatusesAsync(seedAddresses.Union(knownAddresses), cancellationToken).ConfigureAwait(false);
                member = responses.Where(other => other.Status is not null && !failedMembers.Contains(other.Status.Member))
                    .OrderBy(other => (other.Status!.Member == status.Member, other.Status.NotReadyReason is not null)).FirstOrDefault();
                if (member is null)
                    throw WithUpgradeAdvice(failure);
            }
        }
    }

    public async Task<OperatorResponse> WriteKeysAsync(OperatorRequest request, CancellationToken cancellationToken)
    {
        try
        {
            return await RunOnUpgradedMemberAsync(client => client.WriteKeysAsync(request, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
        }
        catch (RaftKvException refusal) when (refusal.Error == RaftKvError.FormatNotSpoken)
        {
            throw WithUpgradeAdvice(refusal);
        }
    }

    public async Task<DeleteResult> DeleteAsync(KeyRange range, CancellationToken cancellationToken) =>
        await (await GetAnyMemberClientAsync(cancellationToken).ConfigureAwait(false)).DeleteAsync(range, cancellationToken).ConfigureAwait(false);

    public async Task CompactAsync(long revision, CancellationToken cancellationToken) =>
        await (await GetAnyMemberClientAsync(cancellationToken).ConfigureAwait(false)).CompactAsync(revision, cancellationToken)
            .ConfigureAwait(false);

    public async Task<string> StartErasureAsync(bool isForced, CancellationToken cancellationToken) =>
        await (await GetAnyMemberClientAsync(cancellationToken).ConfigureAwait(false)).StartErasureAsync(isForced, cancellationToken)
            .ConfigureAwait(false);

    public async Task<string> DismissFormerMembersAsync(long[] memberIds, CancellationToken cancellationToken) =>
        await (await GetAnyMemberClientAsync(cancellationToken).ConfigureAwait(false)).DismissFormerMembersAsync(memberIds, cancellationToken)
            .ConfigureAwait(false);

    public async Task<string> GetErasureStatusAsync(CancellationToken cancellationToken) =>
        await (await GetAnyMemberClientAsync(cancellationToken).ConfigureAwait(false)).GetErasureStatusAsync(cancellationToken).ConfigureAwait(false);

    public async Task<IReadOnlyList<string>> DisarmAlarmsAsync(CancellationToken cancellationToken)
    {
        MemberAdminClient client = await GetAnyMemberClientAsync(cancellationToken).ConfigureAwait(false);
        return [.. (await client.DisarmAlarmsAsync(cancellationToken).ConfigureAwait(false)).Select(alarm => alarm.ToString())];
    }

    public async Task BackupAsync(Stream destination, bool serializable, Action<long, long> progress, CancellationToken cancellationToken)
    {
        MemberAdminClient client = await GetAnyMemberClientAsync(cancellationToken).ConfigureAwait(false);
        await client.BackupAsync(destination, serializable, progress, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Runs an operation on a replicated object at a member that responded to the survey.</summary>
    public Task RunObjectOperationAsync(MemberStatusRow member, OperatorRequest request, Stream destination, CancellationToken cancellationToken) =>
        _reachableClientsById[member.Id].RunObjectOperationAsync(request, destination, cancellationToken);

    public async Task<WorkResponse> RunJobOrQueueOperationAsync(OperatorRequest request, CancellationToken cancellationToken)
    {
        if (request.WorkPrefix is not null)
            throw new IOException("--work-prefix needs --endpoints. With --peers, the member uses the prefix of its own application.");
        return await RunOnUpgradedMemberAsync(client => client.RunJobOrQueueOperationAsync(request, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
    }

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    // During a rollout, only the upgraded members know a new operation.
    private async Task<T> RunOnUpgradedMemberAsync<T>(Func<MemberAdminClient, Task<T>> run, CancellationToken cancellationToken)
    {
        StatusQueryResult firstMember = await ChooseFirstReadyMemberAsync(cancellationToken).ConfigureAwait(false);
        Queue<StatusQueryResult>? otherMembers = null;
        for (StatusQueryResult? nextMember = firstMember; ;)
        {
            try
            {
                T result = await run(nextMember.Client).ConfigureAwait(false);
                _chosenMemberResponse = nextMember;
                return result;
            }
            catch (RaftKvException unsupportedError)
                when (unsupportedError is { Error: RaftKvError.FormatNotSpoken, Outcome: WriteOutcome.NotApplied })
            {
                otherMembers ??= new((await QueryAllStatusesAsync(cancellationToken).ConfigureAwait(false))
                    .Where(other => other.Status is { Leader: not null } status && status.Member != firstMember.Status!.Member));
                if (!otherMembers.TryDequeue(out nextMember))
                    throw;
            }
        }
    }

    private static RaftKvException WithUpgradeAdvice(RaftKvException failure) => failure.Error != RaftKvError.FormatNotSpoken
        ? failure
        : new RaftKvException($"{failure.Message} Upgrade at least one member.", failure.Outcome, null, failure) { Error = failure.Error };

    private async Task<MemberAdminClient> GetAnyMemberClientAsync(CancellationToken cancellationToken) =>
        (await ChooseFirstReadyMemberAsync(cancellationToken).ConfigureAwait(false)).Client;

    // Chooses the first ready member that responds, so that an unreachable one causes no delay. If none is ready, uses FindMostAuthoritative.
    private async Task<StatusQueryResult> ChooseFirstReadyMemberAsync(CancellationToken cancellationToken)
    {
        if (_chosenMemberResponse is not null)
            return _chosenMemberResponse;
        List<StatusQueryResult> responses = [];
        await foreach (Task<StatusQueryResult> query in Task.WhenEach(
            seedAddresses.Select(address => QueryStatusAsync(address, cancellationToken))).ConfigureAwait(false))
        {
            responses.Add(await query.ConfigureAwait(false));
            if (responses[^1].Status is { NotReadyReason: null })
                return _chosenMemberResponse = responses[^1];
        }
        await QueryRemainingMembersAsync(responses, cancellationToken).ConfigureAwait(false);
        return _chosenMemberResponse = FindMostAuthoritative(responses)
            ?? throw MemberErrorAggregator.Combine(responses.Select(response => response.Failure!));
    }

    private Task<List<StatusQueryResult>> QueryAllStatusesAsync(CancellationToken cancellationToken) =>
        QueryAllStatusesAsync(seedAddresses, cancellationToken);

    private async Task<List<StatusQueryResult>> QueryAllStatusesAsync(IEnumerable<EndPoint> firstAddresses, CancellationToken cancellationToken)
    {
        List<StatusQueryResult> responses =
            [.. await Task.WhenAll(firstAddresses.Select(address => QueryStatusAsync(address, cancellationToken))).ConfigureAwait(false)];
        // The second round finds members that only the leader knew.
        await QueryRemainingMembersAsync(responses, cancellationToken).ConfigureAwait(false);
        await QueryRemainingMembersAsync(responses, cancellationToken).ConfigureAwait(false);
        return responses;
    }

    private async Task QueryRemainingMembersAsync(List<StatusQueryResult> responses, CancellationToken cancellationToken)
    {
        List<Task<StatusQueryResult>> queries = [];
        foreach (MemberEntry entry in FindMostAuthoritative(responses)?.Status!.Members ?? [])
        {
            if (!responses.Exists(response => response.Status?.Member == entry.Member || response.Address == entry.Address)
                && MemberEndPoint.TryParse(entry.Address ?? "", out EndPoint? address))
            {
                queries.Add(QueryStatusAsync(address, cancellationToken));
            }
        }
        responses.AddRange(await Task.WhenAll(queries).ConfigureAwait(false));
    }

    private async Task<StatusQueryResult> QueryStatusAsync(EndPoint address, CancellationToken cancellationToken)
    {
        MemberAdminClient client = new(address, access);
        try
        {
            return new StatusQueryResult(client, await client.GetStatusAsync(cancellationToken).ConfigureAwait(false), null);
        }
        catch (RaftKvException failure)
        {
            return new StatusQueryResult(client, null, failure);
        }
    }

    // The most authoritative response: preferably from the latest leader, otherwise from the member that has applied the most.
    private static StatusQueryResult? FindMostAuthoritative(List<StatusQueryResult> responses) => responses.Where(
        response => response.Status is not null)
        .MaxBy(response => (response.Status!.Leader is not null, response.Status.Term, response.Status.Role == Role.Leader, response.Status.Applied));

    private static ListedMember Describe(MemberEntry entry) => ListedMember.FromEntry(entry, FormatId(entry.Member));

    private static MemberStatusRow Describe(StatusQueryResult response, MemberEntry? entry)
    {
        MemberStatus status = response.Status!;
        string?[] errors =
            [status.Fault ?? status.NotReadyReason, status.Conflict, .. status.Alarms.Select(alarm => $"The alarm {alarm} is active.")];
        return new MemberStatusRow(entry?.Address ?? response.Address)
        {
            Id = FormatId(status.Member),
            ClusterId = status.ClusterId,
            Role = entry is not null ? Describe(entry).RoleText(status.Role) : status.Role == Role.Leader ? "leader" : "no member",
            LeaderId = status.Leader is { } leader ? FormatId(leader) : null,
            Term = status.Term,
            AppliedIndex = status.Applied,
            Revision = status.Revision,
            StoreBytes = status.StoreBytes,
            IsReady = status.NotReadyReason is null,
            FailuresTolerated = status.FailuresTolerated,
            ClusterProblemSummary = status.Activity,
            Errors = [.. errors.OfType<string>().Distinct()],
        };
    }

    private static RaftKvException MemberMissingError(StatusQueryResult? responseByAddress) =>
        new(responseByAddress is null ? "The cluster has no address for this "
            + "member." : $"Member {responseByAddress.Status!.Member} responds at this member's address, so the address is probably outdated.",
                WriteOutcome.NotApplied);

    private static string FormatId(long memberId) => memberId.ToString(CultureInfo.InvariantCulture);

    private sealed record StatusQueryResult(MemberAdminClient Client, MemberStatus? Status, RaftKvException? Failure)
    {
        public string Address => MemberEndPoint.Format(Client.PeerAddress);
    }
}
