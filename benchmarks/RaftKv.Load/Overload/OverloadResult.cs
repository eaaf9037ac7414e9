using System.Diagnostics;
using RaftKv.Load.Databases;

namespace RaftKv.Load.Overload;

/// <summary>The figures of one <see cref="OverloadRow"/>, and their targets.</summary>
/// <param name="flood">What each flooding replica sent.</param>
/// <param name="capacity">The rate of the same writes from callers that wait.</param>
/// <param name="calls">The outcomes on each flooding replica, with the leader first.</param>
/// <param name="reports">What each replica observed of its other work.</param>
/// <param name="documents">What the worker on each flooding replica observed, if callers cancel.</param>
/// <param name="stored">The writes that took effect.</param>
/// <param name="elections">The increase of the term.</param>
/// <param name="peakBytes">The largest resident memory of one process.</param>
/// <param name="used">What the application processes used during the flood.</param>
internal sealed class OverloadResult(
    Flood flood, double capacity, CallOutcomes[] calls, BackgroundWork.Report[] reports, DocumentWorker.Report[] documents, long stored,
    long elections, long peakBytes, Usage used)
{
    /// <summary>The first seconds, which do not count if callers cancel. A short backlog may keep its order at those callers' expense.</summary>
    public const int SettlingSeconds = 6;

    public double UsefulRate => flood.PerSecond > 0
        ? calls.Sum(SucceededWhileSending) / (flood.Seconds - SkippedSeconds)
        : calls[0].SucceededBeforeFailure / (calls[0].FirstFailureSeconds ?? Seconds);

    private int SkippedSeconds => flood.Cancels ? SettlingSeconds : 0;

    private bool Writes => flood.Kind != CallKind.Range;

    private int Sent => flood.Count * calls.Length;

    private int Succeeded => calls.Sum(static one => one.Succeeded);

    private int Busy => calls.Sum(static one => one.Busy);

    private int Unknown => calls.Sum(static one => one.Unknown);

    private int Other => calls.Sum(static one => one.Other);

    private int HoldsLost => reports.Sum(static one => one.HoldsLost);

    private int FailedSmallCalls => reports.Sum(static one => one.Puts.Failed + one.Gets.Failed);

    private int FailedWaits => reports.Sum(static one => one.Waits.Failed - one.Waits.Canceled);

    private double SlowestGetMillis => reports.Max(static one => one.Gets.SlowestMillis);

    private double Seconds => calls.Max(static one => one.LastEndSeconds);

    private double OverlapSeconds => reports.Select((one, number) =>
        Math.Max(0, reports[(number + 1) % reports.Length].LockHeldUntil - one.NextLockAcquiredAt) / (double)Stopwatch.Frequency).Max();

    private IEnumerable<double> Shares => calls.Select(one => SucceededWhileSending(one) / Math.Max(1, calls.Sum(SucceededWhileSending)));

    public IEnumerable<string> Lines()
    {
        yield return $"{Sent:N0} calls in {Seconds:0.0} s: {Succeeded:N0} succeeded, {Busy:N0} Busy and NotApplied, {Unknown:N0} Unknown, "
            + $"{calls.Sum(static one => one.Canceled):N0} canceled, {Other:N0} other errors" + (Writes ? $"; {stored:N0} stored" : "");
        if (Writes)
        {
            yield return $"useful rate {UsefulRate:N0}/s = {UsefulRate / capacity:0.00} of {capacity:N0}/s"
                + (flood.Cancels ? $" after the first {SkippedSeconds} s" : "")
                + $"; until the last call ended {Succeeded / Seconds / capacity:0.00}"
                + (calls.Min(static one => one.FirstFailureSeconds) is { } first ? $"; first failure after {first:0.00} s" : "")
                + (calls.Length > 1 ? $"; shares, leader first: {string.Join(' ', Shares.Select(static share => $"{share:0.00}"))}" : "");
        }
        foreach (CallOutcomes one in calls)
            yield return $"succeeded in each second: {string.Join(' ', one.SucceededBySecond)}; slowest call {one.SlowestMillis:N0} ms";
        foreach ((int written, int missing, CallOutcomes worker) in documents)
        {
            yield return $"documents: {missing} of {written} missing; {worker.Failed} of {worker.Failed + worker.Succeeded} calls failed, "
                + $"slowest call {worker.SlowestMillis:N0} ms";
        }
        yield return $"holds lost {HoldsLost} of {reports.Length * BackgroundWork.HoldCount}, overlap of holders {OverlapSeconds:0.###} s, "
            + $"failed waits {FailedWaits}, elections {elections}";
        int smallCalls = FailedSmallCalls + reports.Sum(static one => one.Puts.Succeeded + one.Gets.Succeeded);
        yield return $"small calls: {FailedSmallCalls} of {smallCalls} failed, "
            + $"slowest put {reports.Max(static one => one.Puts.SlowestMillis):N0} ms, slowest get {SlowestGetMillis:N0} ms";
        yield return $"peak memory {peakBytes >> 20:N0} MiB; the applications used {used.CpuSeconds / used.Seconds:0.0} processors, "
            + $"JIT compiler {100 * used.JitSeconds / used.Seconds:0}%";
        foreach (string message in Messages("flood", calls).Concat(Messages("wait", reports.Select(static one => one.Waits)))
            .Concat(Messages("document", documents.Select(static one => one.Calls)))
            .Concat(Messages("small call", reports.SelectMany(static one => (CallOutcomes[])[one.Puts, one.Gets]))))
            yield return message;
    }

    /// <summary>Summarizes the row, and lists the targets that it missed.</summary>
    public Figure ToFigure(string label)
    {
        double usefulMin = flood.Cancels ? 0.8 : 0.9;
        (string Text, bool IsMet)[] targets =
        [
            ($"at least {usefulMin} x", flood.PerSecond == 0 || UsefulRate >= usefulMin * capacity),
            // A capacity that was measured too low would make any rate pass.
            ("waiting callers fill the link", flood.PerSecond == 0 || capacity * flood.ValueBytes >= 0.9 * Overloads.LinkBytesPerSecond),
            ("at most 1% Unknown", Unknown <= 0.01 * Sent),
            ("no other error", Other == 0),
            ("stored writes match the outcomes", !Writes || (stored >= Succeeded && stored <= Sent - Busy)),
            ("a fifth for each replica", calls.Length == 1 || Shares.Min() >= 0.2),
            ("no missing document", documents.All(static one => one.Missing == 0)),
            // A worker whose calls all fail would have no missing document.
            ("a written document", documents.All(static one => one.Written > 0)),
            ("no lost hold", HoldsLost == 0),
            ("no overlap", OverlapSeconds == 0),
            ("no election", elections == 0),
            ("no failed small call or wait", FailedSmallCalls + FailedWaits == 0),
        ];
        string missed = string.Join(", ", targets.Where(static target => !target.IsMet).Select(static target => target.Text));
        Figure figure = Writes
            ? new Figure($"{label}: useful writes", UsefulRate, "/s") { Peers = [("waiting callers", capacity)] }
            : new Figure($"{label}: slowest get", SlowestGetMillis, "ms");
        return figure with { Target = missed.Length == 0 ? "all targets" : missed, Passes = missed.Length == 0 };
    }

    private static IEnumerable<string> Messages(string source, IEnumerable<CallOutcomes> outcomes) => outcomes
        .SelectMany(static one => one.Messages).DistinctBy(static message => message.Key)
        .Select(message => $"{source}, {message.Key}: {message.Value}");

    private double SucceededWhileSending(CallOutcomes one) => one.SucceededBySecond.Take(SkippedSeconds..flood.Seconds).Sum();
}
