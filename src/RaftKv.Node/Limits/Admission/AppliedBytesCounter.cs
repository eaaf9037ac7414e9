namespace RaftKv.Node.Limits;

/// <summary>Sums the completed writes of all writers, as a window counts them. It reveals a queue that other writers cause. Thread-safe.</summary>
internal sealed class AppliedBytesCounter
{
    private long _bytes;

    public long Read() => Volatile.Read(ref _bytes);

    public void Add(long count, long payloadBytes, bool areApplicationCommands) =>
        Interlocked.Add(ref _bytes, payloadBytes + (count * AdmissionQueue.OverheadBytesOf(areApplicationCommands)));
}
