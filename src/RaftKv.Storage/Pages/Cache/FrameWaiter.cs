namespace RaftKv.Storage.Pages;

/// <summary>An access that sleeps until a frame may be available for it. A wake-up that precedes the sleep is not lost.</summary>
internal sealed class FrameWaiter(ReaderSlot readerSlot)
{
    private readonly object _gate = new();
    private volatile bool _isWoken;

    public ReaderSlot ReaderSlot => readerSlot;

    public bool IsWoken => _isWoken;

    public void Wake()
    {
        using (Uninterruptible.Enter(_gate))
        {
            _isWoken = true;
            Monitor.PulseAll(_gate);
        }
    }

    public void WaitUntilWoken(int millisecondsMax) => Uninterruptible.Run(millisecondsMax, timeout =>
    {
        using (Uninterruptible.Enter(_gate))
        {
            if (!_isWoken)
                Uninterruptible.WaitForPulseOrInterrupt(_gate, timeout);
            _isWoken = false;
        }
    });
}
