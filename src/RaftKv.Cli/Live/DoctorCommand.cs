using System.CommandLine;
using System.Text.Json.Nodes;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Diagnostics;
using static RaftKv.Diagnostics.FindingText;

namespace RaftKv.Cli.Live;

/// <summary><c>raftkv doctor</c>: lists the problems of a running cluster, each with a next step.</summary>
internal static class DoctorCommand
{
    // The exit codes 1 and 2 have the same meaning as for all commands.
    private const int Warnings = 3;
    private const int Critical = 4;

    public static Command Create(ToolOutput output, ClusterOptions options)
    {
        Option<bool> skipsHashes = new("--skip-hashes") { Description = "skip the hash comparison, which reads each member's whole store" };
        Command command = new("doctor", "find what is wrong with a running cluster; exits with 3 for warnings, 4 if critical") { skipsHashes };
        return options.BindWithExitCode(command, async (cluster, parsed, format, cancellationToken) =>
        {
            (ClusterFacts facts, IReadOnlyList<Finding> findings, ClusterFacts? hashed) =
                await new ClusterExamination(cluster, output).RunAsync(!parsed.GetValue(skipsHashes), cancellationToken).ConfigureAwait(false);
            output.Report(format, Describe(facts, findings, hashed), Lines(facts, findings, hashed));
            return findings.Count == 0 ? 0 : findings.Any(finding => finding.IsCritical) ? Critical : Warnings;
        });
    }

    private static JsonObject Describe(ClusterFacts facts, IReadOnlyList<Finding> findings, ClusterFacts? hashed) => new()
    {
        ["cluster"] = facts.Cluster,
        ["healthy"] = findings.Count == 0,
        ["failuresTolerated"] = facts.FindHealth()?.FailuresTolerated,
        ["lastBackupAgeSeconds"] = facts.FindBackup()?.AgeSeconds,
        ["notExamined"] = List(NotExamined(facts)),
        ["hashed"] = List(Hashed(hashed)),
        ["notCompared"] = new JsonArray(
            [.. NotCompared(hashed, facts).Select(one => new JsonObject { ["member"] = one.Member, ["reason"] = one.Reason })]),
        ["zones"] = new JsonArray(
        [
            .. facts.Members.Select(member =>
                new JsonObject { ["member"] = member.Name, ["zone"] = facts.AnswerOf(member.Id)?.Zone, ["votes"] = member.Votes }),
        ]),
        ["objects"] = new JsonArray([.. ObjectCommands.Rows(facts)]),
        ["findings"] = new JsonArray(
        [
            .. findings.Select(finding => new JsonObject
            {
                ["check"] = finding.Check,
                ["severity"] = finding.Severity,
                ["members"] = List(finding.Members),
                ["text"] = finding.Text,
                ["nextStep"] = finding.NextStep,
            }),
        ]),
    };

    // Also reports what was not examined, so that "No findings" is not misread as a complete check.
    private static IEnumerable<string> Lines(ClusterFacts facts, IReadOnlyList<Finding> findings, ClusterFacts? hashed)
    {
        string tolerance = facts.FindHealth() is { } health ? $" and tolerates {Count(health.FailuresTolerated, "failure")}" : "";
        yield return $"Cluster {facts.Cluster} has {Count(facts.Members.Count, "member")}{tolerance}.";
        if (NotExamined(facts) is { Length: > 0 } silent)
            yield return $"Not examined (no response): {Members(silent)}.";
        yield return Hashed(hashed) is { Length: > 0 } names
            ? $"Hashed: {Members(names)}."
            : "No hashes: they were skipped, or none was ready in time.";
        foreach ((string member, string reason) in NotCompared(hashed, facts))
            yield return $"Member {member} was not compared: {reason}.";
        yield return facts.FindBackup() switch
        {
            null => "No backups are set up.",
            { AgeSeconds: { } age } => $"The last good backup is {Span(TimeSpan.FromSeconds(age))} old.",
            _ => "There is no backup yet.",
        };
        foreach (string line in ZoneChecks.Summarize(facts).Concat(ObjectChecks.Summarize(facts)))
            yield return line;
        foreach (Finding finding in findings)
            yield return $"\n{finding.Severity} ({finding.Check}): {finding.Text}\n  Next step: {finding.NextStep}";
        if (findings.Count == 0)
            yield return "\nNo findings.";
    }

    private static string[] Hashed(ClusterFacts? facts) =>
        facts is null ? [] : [.. facts.Answers.Where(answer => answer.Hash is not null).Select(answer => facts.NameOf(answer.Id))];

    private static IEnumerable<(string Member, string Reason)> NotCompared(ClusterFacts? hashed, ClusterFacts latest) =>
        hashed is null ? [] : HashCoverage.NotCompared(hashed, latest);

    private static string[] NotExamined(ClusterFacts facts) =>
        [.. facts.Members.Where(member => facts.AnswerOf(member.Id) is null).Select(member => member.Name)];

    private static JsonArray List(IEnumerable<string> names) => new([.. names.Select(name => JsonValue.Create(name))]);
}
