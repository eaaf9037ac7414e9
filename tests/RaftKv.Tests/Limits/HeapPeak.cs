namespace RaftKv.Tests.Limits;

/// <summary>How far live objects have grown beyond what there was at the beginning, at the moments that were looked at.</summary>
internal sealed class HeapPeak
{
    private readonly long _before = GC.GetTotalMemory(forceFullCollection: true);

    public long Growth { get; private set; }

    public void Inspect() => Growth = Math.Max(Growth, GC.GetTotalMemory(forceFullCollection: true) - _before);
}
