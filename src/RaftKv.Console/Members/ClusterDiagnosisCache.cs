using RaftKv.Diagnostics;

namespace RaftKv.WebConsole.Members;

/// <summary>Collects and diagnoses the members' facts on demand. All open pages share the result.</summary>
internal sealed class ClusterDiagnosisCache(KeyValueStore store, StuckWorkDetector stuckWorkDetector, TimeProvider time)
{
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(1);

    // The maximum age of an examination that is shown or used for comparison.
    private static readonly TimeSpan CachedResultAgeMax = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly List<ClusterDiagnosisResult> _recentResults = [];
    private Task<ClusterDiagnosisResult>? _refreshTask;

    /// <summary>
    /// Returns the latest examination. It waits only if there is no recent one, because an unreachable member delays each examination.
    /// </summary>
    public Task<ClusterDiagnosisResult> GetAsync()
    {
        lock (_lock)
        {
            _recentResults.RemoveAll(diagnosis => time.GetElapsedTime(diagnosis.EndedAt) > CachedResultAgeMax);
            if (_refreshTask is not { IsCompleted: false }
                && (_recentResults.Count == 0 || time.GetElapsedTime(_recentResults[^1].EndedAt) >= RefreshInterval))
                _refreshTask = Task.Run(DiagnoseAsync);
            return _recentResults.Count > 0 ? Task.FromResult(_recentResults[^1]) : _refreshTask!;
        }
    }

    // Skips the hashes. They read the whole store, and the members compare their states continuously anyway.
    private async Task<ClusterDiagnosisResult> DiagnoseAsync()
    {
        ClusterFacts? previousFacts;
        lock (_lock)
            previousFacts = _recentResults.FindLast(diagnosis => time.GetElapsedTime(diagnosis.EndedAt) >= ClusterDiagnoser.LagSampleInterval)?.Facts;
        ClusterFacts facts = ClusterFacts.Parse(await store.Diagnostics.CollectWithKeysAsync(withHashes: false).ConfigureAwait(false));
        // Without a leader all work waits, which the finding about the quorum explains.
        IReadOnlyList<Finding> jobAndQueueFindings = store.Status is { Leader: not null, Fault: null }
            ? await stuckWorkDetector.GetFindingsAsync().ConfigureAwait(false)
            : [];
        ClusterDiagnosisResult result = new(facts, [.. ClusterDiagnoser.Evaluate(facts, previousFacts), .. jobAndQueueFindings], time.GetTimestamp());
        lock (_lock)
            _recentResults.Add(result);
        return result;
    }
}

/// <summary>The facts at one moment, and the findings derived from them.</summary>
internal sealed record ClusterDiagnosisResult(ClusterFacts Facts, IReadOnlyList<Finding> Findings, long EndedAt);
