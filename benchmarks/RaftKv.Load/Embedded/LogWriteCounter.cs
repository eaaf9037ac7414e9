using System.Diagnostics.Metrics;

namespace RaftKv.Load.Embedded;

/// <summary>Counts the flushes of all logs in this process, from their metric.</summary>
internal sealed class LogWriteCounter : IDisposable
{
    private readonly MeterListener _listener = new();
    private long _count;

    public LogWriteCounter()
    {
        _listener.InstrumentPublished = static (instrument, listener) =>
        {
            if (instrument.Name == "raftkv.log.write.size")
                listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<long>((_, _, _, _) => Interlocked.Increment(ref _count));
        _listener.Start();
    }

    public long Count => Interlocked.Read(ref _count);

    public void Dispose() => _listener.Dispose();
}
