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
internal sealed class StatusEndpoint(KeyValueStore store, ConsoleMonitor monitor, ClusterExaminer examiner, ConsoleGate gate)
{
    public void Map(RouteGroupBuilder console) => console.MapGet("api/status", gate.Read(SendAsync));

    private async Task SendAsync(HttpContext context)
    {
        Examination examination = await examiner.GetAsync().WaitAsync(context.RequestAborted).ConfigureAwait(false);
        bool mayWrite = await gate.MayWriteAsync(context).ConfigureAwait(false);
        if (!await ObjectEndpoints.MayReadAsync(gate, context).ConfigureAwait(false))
            examination = examination with { Findings = ObjectEndpoints.Redact(examination) };
        ConfidentialKeys hidden = await gate.GetHiddenKeysAsync(context).ConfigureAwait(false);
        examination = examination with
        {
            Findings =
                [.. examination.Findings.Where(finding => finding.Subject is null || WorkAccess.IsListed(finding.Check, finding.Subject, hidden))],
        };
        await ConsoleGate.SendAsync(context, Describe(examination, mayWrite), ConsoleJson.Default.ClusterStatusResponse).ConfigureAwait(false);
    }

    private ClusterStatusResponse Describe(Examination examination, bool mayWrite)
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
            Members = [.. store.Members.List().Select(member => Describe(MemberEntry.Of(member), status, examination.Facts))],
            Alarms = [.. store.Alarms.Current.Select(monitor.Events.Describe)],
            Findings = examination.Findings,
            Backup = examination.Facts.FindBackup(),
            Samples = monitor.Charts.List(),
            Events = monitor.Events.List(),
        };
    }

    private MemberDto Describe(MemberEntry entry, KeyValueStoreStatus status, ClusterFacts facts)
    {
        NodeId id = new(entry.Member);
        ListedMember member = ListedMember.Of(entry, store.Diagnostics.LabelOf(id));
        bool isSelf = id == status.NodeId;
        MemberFacts? memberFacts = facts.FactsOf(member.Id);
        bool isActive = isSelf || (!status.Health?.Absent.Contains(id) ?? memberFacts is not null);
        string role = member.RoleText(id == status.Leader ? Role.Leader : isSelf ? status.Role : Role.Follower);
        return new MemberDto
        {
            Id = member.Id,
            Name = member.Name,
            IsSelf = isSelf,
            MayLead = isActive && member.Kind == MemberKind.Voter && status.Leader is { } leader && leader != id,
            Host = memberFacts?.Host,
            Zone = memberFacts?.Zone,
            Role = char.ToUpperInvariant(role[0]) + role[1..],
            Address = member.Address,
            IsActive = isActive,
            Lag = entry.Lag ?? facts.FindLeader()?.Peers.FirstOrDefault(peer => peer.Id == member.Id)?.Lag,
            StoreBytes = isSelf ? status.StoreBytes : memberFacts?.StoreBytes,
            StoreBytesUsed = isSelf ? status.StoreBytesUsed : memberFacts?.StoreBytesUsed,
            DirectoryBytes = memberFacts?.DirectoryBytes,
            FreeBytes = memberFacts?.FreeBytes,
            FlushMilliseconds = memberFacts is { Flushes: > 0 } ? memberFacts.FlushMilliseconds : null,
            MemoryBytes = memberFacts?.MemoryBytes,
        };
    }
}
