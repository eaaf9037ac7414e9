using System.Diagnostics;
using System.Runtime;

namespace RaftKv.Load.Driving;

/// <summary>How long something takes.</summary>
internal static class Timing
{
    public static double Milliseconds(Action action)
    {
        long started = Stopwatch.GetTimestamp();
        action();
        return Stopwatch.GetElapsedTime(started).TotalMilliseconds;
    }

    /// <summary>The CPU time of the whole process during an action.</summary>
    public static double CpuMicroseconds(Action action)
    {
        TimeSpan before = Environment.CpuUsage.TotalTime;
        action();
        return (Environment.CpuUsage.TotalTime - before).TotalMicroseconds;
    }

    /// <summary>Repeats an action until the JIT compiler, whose work counts as CPU time, has been nearly idle for 0.3 s, or for about 6 s.</summary>
    public static void RepeatUntilCompiled(Action action)
    {
        for (int round = 0; round < 20; round++)
        {
            TimeSpan compilationTime = JitInfo.GetCompilationTime();
            for (Stopwatch watch = Stopwatch.StartNew(); watch.ElapsedMilliseconds < 300;)
                action();
            if (round > 0 && (JitInfo.GetCompilationTime() - compilationTime).TotalMilliseconds < 5)
                return;
        }
    }

    /// <summary>The best of three rounds, as an amount per second.</summary>
    public static double BestRate(double amount, Action action)
    {
        double best = double.MaxValue;
        for (int round = 0; round < 3; round++)
            best = Math.Min(best, Milliseconds(action));
        return amount / best * 1000;
    }

    public static double Median(IEnumerable<double> values)
    {
        double[] sorted = [.. values.Order()];
        return (sorted[(sorted.Length - 1) / 2] + sorted[sorted.Length / 2]) / 2;
    }

    /// <summary>The value that a share of all values do not exceed.</summary>
    public static double Percentile(IEnumerable<double> values, double share)
    {
        double[] sorted = [.. values.Order()];
        return sorted[Math.Min(sorted.Length - 1, (int)(sorted.Length * share))];
    }
}
