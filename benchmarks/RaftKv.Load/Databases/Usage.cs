namespace RaftKv.Load.Databases;

/// <summary>The time, and what the processes of a <see cref="Deployment"/> have used together by then.</summary>
internal readonly record struct Usage(double Seconds, double CpuSeconds, double JitSeconds, double AllocatedBytes)
{
    public static Usage operator -(Usage after, Usage before) => new(
        after.Seconds - before.Seconds, after.CpuSeconds - before.CpuSeconds, after.JitSeconds - before.JitSeconds,
        after.AllocatedBytes - before.AllocatedBytes);
}
