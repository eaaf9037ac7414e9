using System.Globalization;
using RaftKv.Simulator.Application;

namespace RaftKv.Simulator.Workloads;

/// <summary>Records the attempts of a simulated job, and checks them against each other and against what was committed.</summary>
internal sealed class JobLedger(SimulatedApplication app)
{
    public const string Prefix = "~job/";

    private readonly List<Attempt> _attempts = [];

    /// <summary>The due times of the requested extra runs.</summary>
    public HashSet<DateTimeOffset> Triggers { get; } = [];

    /// <summary>The fencing tokens of the attempts that an operator has canceled.</summary>
    public HashSet<long> Canceled { get; } = [];

    /// <summary>Ranges of revisions in which the job was paused.</summary>
    public List<(long From, long To)> Pauses { get; } = [];

    public static DateTimeOffset DueTimeOf(KeyValue write) => DateTimeOffset.Parse(write.KeyText[Prefix.Length..], CultureInfo.InvariantCulture);

    public void Start(Attempt attempt)
    {
        if (app.Monitor.ClockRatesAgree && attempt.IsActive)
        {
            app.Require(!_attempts.Exists(static other => other.IsActive), $"The run for {attempt.Due:O} overlaps another.");
            app.Require(_attempts.TrueForAll(other => other.Token < attempt.Token), $"The fencing token {attempt.Token} has not increased.");
        }
        app.Require(
            !_attempts.Exists(other => other.Due == attempt.Due && other.MustCommit?.Invoke() == true),
            $"The run for {attempt.Due:O} starts again, although it was marked as finished at a shutdown.");
        _attempts.Add(attempt);
    }

    /// <param name="committed">The keys that the runs have written, each with its attempt's fencing token.</param>
    public void Check(IReadOnlyList<KeyValue> committed)
    {
        Dictionary<DateTimeOffset, KeyValue> writesByDueTime = committed.ToDictionary(DueTimeOf);
        long newest = committed.Max(static write => write.ModRevision);
        app.Require(Triggers.All(writesByDueTime.ContainsKey), "A requested run was never committed.");
        foreach ((long from, long to) in Pauses)
            app.Require(!_attempts.Exists(attempt => attempt.Token > from && attempt.Token <= to), $"A run started in the pause of revision {from}.");
        foreach (IGrouping<DateTimeOffset, Attempt> due in _attempts.GroupBy(static attempt => attempt.Due))
        {
            if (!writesByDueTime.Remove(due.Key, out KeyValue? write))
            {
                // The job is still running, so the attempts after the last commit may be unfinished.
                app.Require(due.All(attempt => attempt.Token > newest), $"The run for {due.Key:O} was started, and never committed.");
                continue;
            }
            Attempt last = due.MaxBy(static attempt => attempt.Token)!;
            app.Require(write.Version == 1, $"The writes for {due.Key:O} were committed {write.Version} times.");
            app.Require(write.ValueText == $"{last.Token}", $"{due.Key:O} has the writes of attempt {write.ValueText}, but {last.Token} came later.");
            app.Require(!Canceled.Contains(last.Token), $"{due.Key:O} was completed by a canceled attempt.");
            app.Require(last.HasReturned, $"{due.Key:O} was completed by an attempt that did not finish.");
            app.Require(last.MayCommit, $"{due.Key:O} was completed by an attempt that returned after its token was canceled.");
        }
        app.Require(writesByDueTime.Count == 0, "Writes were committed without a run.");
    }

    /// <param name="Due">Its due time.</param>
    /// <param name="Token">Its fencing token.</param>
    /// <param name="MayRun">Whether its process runs and has not been told to stop.</param>
    internal sealed record Attempt(DateTimeOffset Due, long Token, Func<bool> MayRun)
    {
        public bool HasEnded { get; set; }

        public bool HasReturned { get; set; }

        /// <summary>Whether it returned before any cancellation, or was marked as finished at a shutdown and within its timeout.</summary>
        public bool MayCommit { get; set; }

        /// <summary>Whether no fault excuses a repetition. Null unless it was marked as finished at a shutdown.</summary>
        public Func<bool>? MustCommit { get; set; }

        public bool IsActive => !HasEnded && MayRun();
    }
}
