using System.Runtime;

namespace RaftKv.Load.Databases;

/// <summary>The time, and what the processes of a <see cref="Deployment"/> have used together by then.</summary>
internal readonly record struct Usage(double Seconds, double CpuSeconds, double JitSeconds, double AllocatedBytes)
{
    /// <summary>The share of the time for which the compilers of all processes together may work once they are warm.</summary>
    public const double SettledJitShare = 0.05;

    /// <summary>An application's response to the command "usage".</summary>
    public static double[] OfThisProcess() =>
        [Environment.CpuUsage.TotalTime.TotalSeconds, JitInfo.GetCompilationTime().TotalSeconds, GC.GetTotalAllocatedBytes(precise: true)];

    public static Usage operator -(Usage after, Usage before) => new(
        after.Seconds - before.Seconds, after.CpuSeconds - before.CpuSeconds, after.JitSeconds - before.JitSeconds,
        after.AllocatedBytes - before.AllocatedBytes);
}
