using RaftKv.Diagnostics;

namespace RaftKv.WebConsole.Members;

/// <summary>Collects and diagnoses the members' facts on demand. All open pages share the result.</summary>
internal sealed class ClusterExaminer(KeyValueStore store, WorkExaminer work, TimeProvider time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    // The maximum age of an examination that is shown or used for comparison.
    private static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private readonly List<Examination> _recent = [];
    private Task<Examination>? _running;

    /// <summary>
    /// Returns the latest examination. It waits only if there is no recent one, because an unreachable member delays each examination.
    /// </summary>
    public Task<Examination> GetAsync()
    {
        lock (_lock)
        {
            _recent.RemoveAll(examination => time.GetElapsedTime(examination.EndedAt) > AgeMax);
            if (_running is not { IsCompleted: false } && (_recent.Count == 0 || time.GetElapsedTime(_recent[^1].EndedAt) >= Interval))
                _running = Task.Run(ExamineAsync);
            return _recent.Count > 0 ? Task.FromResult(_recent[^1]) : _running!;
        }
    }

    // Skips the hashes. They read the whole store, and the members compare their states continuously anyway.
    private async Task<Examination> ExamineAsync()
    {
        ClusterFacts? earlier;
        lock (_lock)
            earlier = _recent.FindLast(examination => time.GetElapsedTime(examination.EndedAt) >= Diagnosis.LagInterval)?.Facts;
        ClusterFacts facts = ClusterFacts.Parse(await store.Diagnostics.CollectAsync(withHashes: false).ConfigureAwait(false));
        // Without a leader all work waits, which the finding about the quorum explains.
        IReadOnlyList<Finding> workFindings = store.Status is { Leader: not null, Fault: null } ? await work.GetAsync().ConfigureAwait(false) : [];
        Examination result = new(facts, [.. Diagnosis.Evaluate(facts, earlier), .. workFindings], time.GetTimestamp());
        lock (_lock)
            _recent.Add(result);
        return result;
    }
}

/// <summary>The facts at one moment, and the findings derived from them.</summary>
internal sealed record Examination(ClusterFacts Facts, IReadOnlyList<Finding> Findings, long EndedAt);
