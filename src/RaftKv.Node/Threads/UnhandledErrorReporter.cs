using System.Diagnostics;

namespace RaftKv;

/// <summary>The last-resort handler for exceptions on the library's threads and timers.</summary>
internal static class UnhandledErrorReporter
{
    /// <summary>
    /// Passes an exception to its owner. If there is no owner, or the owner throws too, writes it to the trace.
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
            WriteToTrace("", handlerError);
        }
        WriteToTrace("", unhandledError);
    }

    /// <summary>Runs the steps of stopping. A step that throws is written to the trace, and does not prevent the later ones.</summary>
    public static void RunEach(params ReadOnlySpan<Action> steps)
    {
        foreach (Action step in steps)
        {
            try
            {
                step();
            }
            catch (Exception stepError)
            {
                Report(stepError, handler: null);
            }
        }
    }

    public static void WriteToTrace(string introduction, Exception error)
    {
        try
        {
            Trace.TraceError("RaftKv: {0}{1}", introduction, error);
        }
        catch (Exception)
        {
            // A trace listener has failed too, or memory has run out. There is no way left to report it.
        }
    }
}
