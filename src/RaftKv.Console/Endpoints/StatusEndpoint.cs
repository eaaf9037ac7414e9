using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Diagnostics;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.WebConsole.Answers;
using RaftKv.WebConsole.Members;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>The cluster at a glance, from what this member knows and what the others tell it, so also without a leader.</summary>
internal sealed class StatusEndpoint(KeyValueStore store, ClusterMonitor monitor, ClusterExaminer examiner, ConsoleGate gate)
{
    public void Map(RouteGroupBuilder console) => console.MapGet("api/status", gate.Read(SendAsync));

    private async Task SendAsync(HttpContext context)
    {
        Examination examination = await examiner.GetAsync().WaitAsync(context.RequestAborted).ConfigureAwait(false);
        bool mayWrite = await gate.MayWriteAsync(context).ConfigureAwait(false);
        if (!await ObjectEndpoints.MayReadAsync(gate, context).ConfigureAwait(false))
            examination = examination with { Findings = ObjectEndpoints.Redact(examination) };
        await ConsoleGate.SendAsync(context, Describe(examination, mayWrite), ConsoleJson.Default.StatusAnswer).ConfigureAwait(false);
    }

    private StatusAnswer Describe(Examination examination, bool mayWrite)
    {
        KeyValueStoreStatus status = store.Status;
        return new StatusAnswer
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
            Members = [.. store.Members.List().Select(member => Describe(member, status, examination.Facts))],
            Alarms = [.. store.Alarms.Current.Select(monitor.Events.Describe)],
            Findings = examination.Findings,
            Backup = examination.Facts.FindBackup(),
            Samples = monitor.Charts.List(),
            Events = monitor.Events.List(),
        };
    }

    private MemberAnswer Describe(ClusterMember member, KeyValueStoreStatus status, ClusterFacts facts)
    {
        bool isSelf = member.NodeId == status.NodeId;
        MemberFacts? own = facts.AnswerOf(member.NodeId.Value);
        bool isActive = isSelf || (!status.Health?.Absent.Contains(member.NodeId) ?? own is not null);
        return new MemberAnswer
        {
            Id = member.NodeId.Value,
            Name = store.Diagnostics.NameOf(member.NodeId),
            IsSelf = isSelf,
            MayLead = isActive && member is { Kind: MemberKind.Voter, IsLeader: false } && status.Leader is not null,
            Host = own?.Host,
            Role = RoleOf(member, isSelf ? status.Role : Role.Follower),
            Address = member.Address is { } address ? MemberEndPoint.Format(address) : null,
            IsActive = isActive,
            Lag = member.Lag ?? facts.FindLeader()?.Peers.FirstOrDefault(peer => peer.Id == member.NodeId.Value)?.Lag,
            StoreBytes = isSelf ? status.StoreBytes : own?.StoreBytes,
            StoreBytesUsed = isSelf ? status.StoreBytesUsed : own?.StoreBytesUsed,
            DirectoryBytes = own?.DirectoryBytes,
            FreeBytes = own?.FreeBytes,
            FlushMilliseconds = own is { Flushes: > 0 } ? own.FlushMilliseconds : null,
            MemoryBytes = own?.MemoryBytes,
        };
    }

    private static string RoleOf(ClusterMember member, Role role) =>
        member.IsLeader ? "Leader"
        : role is Role.Candidate or Role.PreCandidate ? "Candidate"
        : member.Kind == MemberKind.Voter ? "Follower"
        : member.Kind.ToString();
}
