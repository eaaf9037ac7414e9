using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Diagnostics;
using RaftKv.Node;
using RaftKv.Operations;
using RaftKv.Raft;
using RaftKv.WebConsole.Responses;
using RaftKv.WebConsole.Members;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>The cluster overview. It comes from this member's state and the other members' reports, so it works without a leader.</summary>
internal sealed class StatusEndpoint(
    KeyValueStore store, ConsoleEventAndChartPoller poller, FreshnessMonitor freshness, ClusterDiagnosisCache diagnosisCache,
    ConsoleRequestGuard guard)
{
    public void Map(RouteGroupBuilder console) => console.MapGet("api/status", guard.WrapReadHandler(SendStatusAsync));

    private async Task SendStatusAsync(HttpContext context)
    {
        ClusterDiagnosisResult diagnosis = await diagnosisCache.GetAsync().WaitAsync(context.RequestAborted).ConfigureAwait(false);
        bool mayWrite = await guard.MayWriteAsync(context).ConfigureAwait(false);
        if (!await ReplicatedObjectEndpoints.MayReadObjectStateAsync(guard, context).ConfigureAwait(false))
            diagnosis = diagnosis with { Findings = ReplicatedObjectEndpoints.RedactObjectFindings(diagnosis) };
        ConfidentialKeyRanges hiddenKeys = await guard.GetHiddenKeysAsync(context).ConfigureAwait(false);
        diagnosis = diagnosis with { Findings = [.. diagnosis.Findings.Where(IsVisible)] };
        await ConsoleRequestGuard.SendJsonAsync(
            context, ToDto(diagnosis, mayWrite), ConsoleJsonContext.Default.ClusterStatusResponse).ConfigureAwait(false);

        bool IsVisible(Finding finding) => finding.Subject is not { } subject || (finding.Check == CheckNames.Setting
            ? hiddenKeys.IsEmpty || !guard.HasSecretName(KeyRange.ToUtf8(subject))
            : JobAndQueueAccessPolicy.IsVisible(finding.Check, subject, guard.WorkPrefix, hiddenKeys));
    }

    private ClusterStatusResponse ToDto(ClusterDiagnosisResult diagnosis, bool mayWrite)
    {
        KeyValueStoreStatus status = store.Status;
        return new ClusterStatusResponse
        {
            Cluster = store.Diagnostics.ClusterId,
            Member = status.NodeId.Value,
            Leader = status.Leader?.Value,
            Term = status.Term.Value,
            Revision = status.Revision,
            CompactedRevision = status.CompactedRevision,
            Fault = status.IsRebuilding ? "This member's store is being rebuilt from another member's." : status.Fault?.Message,
            FailuresTolerated = status.Health?.FailuresTolerated,
            Activity = status.Conflict
                ?? (status.Health is { IsDegraded: true } health ? health.Activity : status.Fault is null ? status.NotReadyReason : null),
            MayWrite = mayWrite,
            Freshness = freshness.Describe(status),
            Members = [.. store.Members.List().Select(member => ToDto(MemberEntry.Of(member), status, diagnosis.Facts))],
            Alarms = [.. store.Alarms.Current.Select(poller.EventRecorder.DescribeAlarm)],
            Findings = diagnosis.Findings,
            Backup = diagnosis.Facts.FindLatestBackupStatus(),
            Samples = poller.ChartRecorder.ListSamples(),
            Events = poller.EventRecorder.ListEvents(),
        };
    }

    private MemberDto ToDto(MemberEntry entry, KeyValueStoreStatus status, ClusterFacts facts)
    {
        NodeId id = new(entry.Member);
        ListedMember member = ListedMember.FromEntry(entry, store.Diagnostics.LabelOf(id));
        bool isSelf = id == status.NodeId;
        MemberFacts? memberFacts = facts.FactsOf(member.Id);
        // The facts may be some seconds old, and then include the report of a former leader.
        MemberFacts? leaderFacts = status.Leader is { } leaderId ? facts.FactsOf(leaderId.Value) : null;
        bool isReachable = isSelf || (!status.Health?.Absent.Contains(id) ?? memberFacts is not null);
        string role = member.RoleText(id == status.Leader ? Role.Leader : isSelf ? status.Role : Role.Follower);
        return new MemberDto
        {
            Id = member.Id,
            Name = member.Name,
            IsSelf = isSelf,
            MayLead = isReachable && member.Kind == MemberKind.Voter && status.Leader is { } leader && leader != id,
            Host = memberFacts?.Host,
            Zone = memberFacts?.Zone,
            Role = char.ToUpperInvariant(role[0]) + role[1..],
            Address = member.Address,
            IsActive = isReachable,
            Lag = entry.Lag ?? leaderFacts?.Peers.FirstOrDefault(peer => peer.Id == member.Id)?.Lag,
            StoreBytes = isSelf ? status.StoreBytes : memberFacts?.StoreBytes,
            StoreBytesUsed = isSelf ? status.StoreBytesUsed : memberFacts?.StoreBytesUsed,
            DirectoryBytes = memberFacts?.DirectoryBytes,
            FreeBytes = memberFacts?.FreeBytes,
            FlushMilliseconds = memberFacts is { Flushes: > 0 } ? memberFacts.FlushMilliseconds : null,
            MemoryBytes = memberFacts?.MemoryBytes,
        };
    }
}
