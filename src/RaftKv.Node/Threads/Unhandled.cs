using System.Diagnostics;

namespace RaftKv;

/// <summary>The last stop of an exception on a thread or timer of the library.</summary>
internal static class Unhandled
{
    /// <summary>Hands it to the owner. If there is none, or that fails too, for lack of memory or in a logger, it goes to the trace.</summary>
    public static void Report(Exception unexpected, Action<Exception>? owner)
    {
        try
        {
            owner?.Invoke(unexpected);
            if (owner is not null)
                return;
        }
        catch (Exception second)
        {
            TryTrace(second);
        }
        TryTrace(unexpected);
    }

    private static void TryTrace(Exception unexpected)
    {
        try
        {
            Trace.TraceError("RaftKv: {0}", unexpected);
        }
        catch (OutOfMemoryException)
        {
            // There is no way left to tell it.
        }
    }
}
