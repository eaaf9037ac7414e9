using System.Text.Json;
using RaftKv.Cli.Clusters;
using RaftKv.Cli.Tools;
using RaftKv.Diagnostics;

namespace RaftKv.Cli.Live;

/// <summary>Diagnoses a running cluster. It checks up to three times, so that transient problems are not reported.</summary>
internal sealed class ClusterDiagnosticsRunner(IClusterAdmin cluster, CommandOutputWriter output)
{
    private const int AttemptsMax = 3;

    private static readonly string[] TransientChecks = [CheckNames.Quorum, CheckNames.Member, CheckNames.Lag, CheckNames.Hash];

    /// <returns>The latest facts, the findings, and the latest facts with hashes, which are null if hashes were skipped.</returns>
    public async Task<(ClusterFacts Facts, IReadOnlyList<Finding> Findings, ClusterFacts? Hashed)> RunAsync(
        bool withHashes, CancellationToken cancellationToken)
    {
        IReadOnlyList<MemberStatusRow> members = await cluster.GetStatusesAsync(cancellationToken).ConfigureAwait(false);
        // A server that has had no quorum since its start responds to no status query, but provides facts without hashes.
        bool mayBeStarting = members.All(member => member.QueryFailure is not null);
        withHashes &= !mayBeStarting;
        MemberStatusRow[] reachableMembers =
            [.. members.Where(member => mayBeStarting || member.QueryFailure is null).OrderByDescending(member => (member.IsLeader, member.Term))];
        ClusterFacts? previousFacts = null;
        ClusterFacts? factsWithHashes = null;
        for (int attempt = 1; ; attempt++)
        {
            ClusterFacts facts = await CollectFactsAsync(reachableMembers, withHashes, cancellationToken).ConfigureAwait(false);
            // Name the cluster as "raftkv status" does. For servers, that is the cluster ID.
            facts.Cluster = mayBeStarting ? facts.Cluster : reachableMembers[0].ClusterId;
            IReadOnlyList<Finding> findings = ClusterDiagnoser.Evaluate(facts, previousFacts);
            if (withHashes)
                factsWithHashes = facts;
            if (attempt == AttemptsMax
                || (!findings.Any(finding => TransientChecks.Contains(finding.Check)) && ClusterDiagnoser.CanConfirmHealthy(facts, previousFacts)))
                return (facts, findings, factsWithHashes);
            // Hash again only if there was a finding about the hashes.
            withHashes &= findings.Any(finding => finding.Check == CheckNames.Hash);
            previousFacts = previousFacts?.FindLeader() is null ? facts : previousFacts;
            output.ShowWaitReason("checking again, to rule out temporary problems");
            await Task.Delay(ClusterDiagnoser.LagSampleInterval, TimeProvider.System, cancellationToken).ConfigureAwait(false);
        }
    }

    // The first member reports on all members that it can reach. Members that are partitioned from it are queried directly.
    private async Task<ClusterFacts> CollectFactsAsync(MemberStatusRow[] reachableMembers, bool withHashes, CancellationToken cancellationToken)
    {
        ClusterFacts? mergedFacts = null;
        List<RaftKvException> failures = [];
        foreach (MemberStatusRow member in reachableMembers.Where(
            member => mergedFacts?.Answers.Any(response => mergedFacts.NameOf(response.Id) == member.Id) != true))
        {
            try
            {
                string json = await (member.QueryFailure is null
                    ? cluster.GetDiagnosticsJsonAsync(member, withHashes && mergedFacts is null, cancellationToken)
                    : cluster.GetStartupDiagnosticsJsonAsync(member, cancellationToken)).ConfigureAwait(false);
                ClusterFacts reportedFacts = ParseFacts(member, json);
                mergedFacts ??= reportedFacts;
                IEnumerable<MemberFacts> listedMemberFacts = reportedFacts.Answers.Where(
                    response => mergedFacts.Members.Any(knownMember => knownMember.Id == response.Id));
                mergedFacts.Answers = [.. mergedFacts.Answers.UnionBy(listedMemberFacts, response => response.Id)];
            }
            catch (RaftKvException failure)
            {
                failures.Add(failure);
            }
        }
        return mergedFacts ?? throw MemberErrorAggregator.Combine(failures);
    }

    private static ClusterFacts ParseFacts(MemberStatusRow member, string json)
    {
        try
        {
            return ClusterFacts.Parse(json);
        }
        catch (JsonException e)
        {
            throw new IOException(
                $"The diagnostic data of {member.Address} cannot be read; use the raftkv tool of the same release as that member. {e.Message}", e);
        }
    }
}
