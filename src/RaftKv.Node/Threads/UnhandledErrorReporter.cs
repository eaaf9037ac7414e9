using System.Diagnostics;

namespace RaftKv;

/// <summary>The last-resort handler for exceptions on the library's threads and timers.</summary>
internal static class UnhandledErrorReporter
{
    /// <summary>
    /// Passes an exception to its owner. If there is no owner, or the owner throws too (out of memory, or in a logger), writes it to the trace.
    /// </summary>
    public static void Report(Exception unhandledError, Action<Exception>? handler)
    {
        try
        {
            handler?.Invoke(unhandledError);
            if (handler is not null)
                return;
        }
        catch (Exception handlerError)
        {
            TryTrace(handlerError);
        }
        TryTrace(unhandledError);
    }

    private static void TryTrace(Exception unhandledError)
    {
        try
        {
            Trace.TraceError("RaftKv: {0}", unhandledError);
        }
        catch (OutOfMemoryException)
        {
            // There is no way left to report it.
        }
    }
}
