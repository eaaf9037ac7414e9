using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Work;
using RaftKv.Operations;
using static RaftKv.Diagnostics.FindingFormatter;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv doctor</c>: lists the problems of a running cluster, each with a next step.</summary>
internal static class DoctorCommand
{
    // The exit codes 1 and 2 have the same meaning as for all commands.
    private const int WarningExitCode = 3;
    private const int CriticalExitCode = 4;

    public static Command Create(CommandOutputWriter output, ClusterConnectionOptions options)
    {
        Option<bool> skipHashesOption = new("--skip-hashes") { Description = "skip the hash comparison, which reads each member's whole store" };
        Command command = new("doctor", "find what is wrong with a running cluster; exits with 3 for warnings, 4 if critical")
        {
            skipHashesOption, WorkPrefixOption.Create(),
        };
        return options.AddOptionsAndExitCodeAction(command, async (cluster, parsed, format, cancellationToken) =>
        {
            OperatorRequest workRequest = new(JobAndQueueAdminHandler.WorkStatusOperation) { WorkPrefix = WorkPrefixOption.ValueIn(parsed) };
            (ClusterFacts, IReadOnlyList<Finding>, ClusterFacts?) diagnosis;
            try
            {
                diagnosis = await new ClusterDiagnosticsRunner(cluster, output).RunAsync(!parsed.GetValue(skipHashesOption), cancellationToken)
                    .ConfigureAwait(false);
            }
            catch (RaftKvException unsupported) when (unsupported.Error == RaftKvError.FormatNotSpoken && cluster is EtcdApiClusterAdmin)
            {
                WorkResponse work = await cluster.RunJobOrQueueOperationAsync(workRequest, cancellationToken).ConfigureAwait(false);
                return ReportWorkOnly(output, format, work.Findings!, unsupported.Message);
            }
            (ClusterFacts facts, IReadOnlyList<Finding> findings, ClusterFacts? factsWithHashes) = diagnosis;
            (IReadOnlyList<Finding> jobAndQueueFindings, string? jobAndQueueError) =
                await CheckJobsAndQueuesAsync(cluster, facts, workRequest, cancellationToken).ConfigureAwait(false);
            findings = [.. findings, .. jobAndQueueFindings];
            output.WriteJsonOrLines(
                format, ToJsonReport(facts, findings, factsWithHashes, jobAndQueueError),
                FormatReport(facts, findings, factsWithHashes, jobAndQueueError));
            return ExitCodeFor(findings);
        });
    }

    private static int ExitCodeFor(IReadOnlyList<Finding> findings) =>
        findings.Count == 0 ? 0 : findings.Any(finding => finding.IsCritical) ? CriticalExitCode : WarningExitCode;

    // etcd reports nothing about its members, but it holds jobs and queues like any other store.
    private static int ReportWorkOnly(CommandOutputWriter output, string format, IReadOnlyList<Finding> findings, string reason)
    {
        JsonObject report = new() { ["healthy"] = findings.Count == 0, ["membersNotExamined"] = reason, ["findings"] = ToJsonArray(findings) };
        output.WriteJsonOrLines(format, report, FormatFindings(findings).Prepend($"Only jobs and queues were examined. {reason}"));
        return ExitCodeFor(findings);
    }

    // A failure here must not hide the findings about the cluster, which often explain it.
    private static async Task<(IReadOnlyList<Finding> Findings, string? Error)> CheckJobsAndQueuesAsync(
        IClusterAdmin cluster, ClusterFacts facts, OperatorRequest request, CancellationToken cancellationToken)
    {
        if (facts.FindHealth() is null)
            return ([], "The cluster has no leader.");
        try
        {
            return ((await cluster.RunJobOrQueueOperationAsync(request, cancellationToken).ConfigureAwait(false)).Findings!, null);
        }
        catch (Exception failure) when (failure is RaftKvException or InvalidRequestException or CompactedException)
        {
            return ([], failure.Message);
        }
    }

    private static JsonObject ToJsonReport(
        ClusterFacts facts, IReadOnlyList<Finding> findings, ClusterFacts? factsWithHashes, string? jobAndQueueError) => new()
    {
        ["cluster"] = facts.Cluster,
        ["healthy"] = findings.Count == 0,
        ["failuresTolerated"] = facts.FindHealth()?.FailuresTolerated,
        ["lastBackupAgeSeconds"] = facts.FindLatestBackupStatus()?.AgeSeconds,
        ["notExamined"] = ToJsonArray(UnreachableMembers(facts)),
        ["workNotExamined"] = jobAndQueueError,
        ["hashed"] = ToJsonArray(MembersWithHashes(factsWithHashes)),
        ["notCompared"] = new JsonArray(
            [.. MembersWithoutHashComparison(factsWithHashes, facts).Select(
                entry => new JsonObject { ["member"] = entry.Member, ["reason"] = entry.Reason })]),
        ["zones"] = new JsonArray(
        [
            .. facts.Members.Select(member =>
                new JsonObject { ["member"] = member.Name, ["zone"] = facts.FactsOf(member.Id)?.Zone, ["votes"] = member.Votes }),
        ]),
        ["objects"] = new JsonArray([.. ReplicatedObjectCommands.ReplicaRows(facts)]),
        ["findings"] = ToJsonArray(findings),
    };

    private static JsonArray ToJsonArray(IReadOnlyList<Finding> findings) => new(
    [
        .. findings.Select(finding => new JsonObject
        {
            ["check"] = finding.Check,
            ["severity"] = finding.Severity,
            ["members"] = ToJsonArray(finding.Members),
            ["subject"] = finding.Subject,
            ["text"] = finding.Text,
            ["nextStep"] = finding.NextStep,
        }),
    ]);

    // Also reports what was not examined, so that "No findings" is not misread as a complete check.
    private static IEnumerable<string> FormatReport(
        ClusterFacts facts, IReadOnlyList<Finding> findings, ClusterFacts? factsWithHashes, string? jobAndQueueError)
    {
        string faultToleranceText = facts.FindHealth() is { } health ? $" and tolerates {FormatCount(health.FailuresTolerated, "failure")}" : "";
        yield return $"Cluster {facts.Cluster} has {FormatCount(facts.Members.Count, "member")}{faultToleranceText}.";
        if (UnreachableMembers(facts) is { Length: > 0 } unreachableNames)
            yield return $"Not examined (no response): {FormatMembers(unreachableNames)}.";
        yield return MembersWithHashes(factsWithHashes) is { Length: > 0 } names
            ? $"Hashed: {FormatMembers(names)}."
            : "No hashes: they were skipped, or none was ready in time.";
        foreach ((string member, string reason) in MembersWithoutHashComparison(factsWithHashes, facts))
            yield return $"Member {member} was not compared: {reason}.";
        yield return facts.FindLatestBackupStatus() switch
        {
            null => "No backups are set up.",
            { AgeSeconds: { } age } => $"The last good backup is {FormatDuration(TimeSpan.FromSeconds(age))} old.",
            _ => "There is no backup yet.",
        };
        foreach (string line in ZoneChecks.Summarize(facts).Concat(ReplicatedObjectChecks.Summarize(facts)))
            yield return line;
        if (jobAndQueueError is not null)
            yield return $"Jobs and queues were not examined. {jobAndQueueError}";
        foreach (string line in FormatFindings(findings))
            yield return line;
    }

    private static IEnumerable<string> FormatFindings(IReadOnlyList<Finding> findings) => findings
        .Select(static finding => $"\n{finding.Severity} ({finding.Check}): {finding.Text}\n  Next step: {finding.NextStep}")
        .DefaultIfEmpty("\nNo findings.");

    private static string[] MembersWithHashes(ClusterFacts? facts) =>
        facts is null ? [] : [.. facts.Answers.Where(response => response.Hash is not null).Select(response => facts.NameOf(response.Id))];

    private static IEnumerable<(string Member, string Reason)> MembersWithoutHashComparison(
        ClusterFacts? factsWithHashes, ClusterFacts latestFacts) =>
        factsWithHashes is null ? [] : HashCheckCoverage.ListUncomparedMembers(factsWithHashes, latestFacts);

    private static string[] UnreachableMembers(ClusterFacts facts) =>
        [.. facts.Members.Where(member => facts.FactsOf(member.Id) is null).Select(member => member.Name)];

    private static JsonArray ToJsonArray(IEnumerable<string> names) => new([.. names.Select(name => JsonValue.Create(name))]);
}
