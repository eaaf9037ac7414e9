namespace RaftKv.Node.Driver.Inputs;

/// <summary>
/// Requests a graceful stop. New requests are rejected, requests in flight complete, and a leader transfers leadership. The driver then stops, at the
/// latest after <see cref="NodeDriverOptions.StopTicks"/>.
/// </summary>
internal sealed class StopInput : NodeInput
{
    private StopInput()
    {
    }

    /// <summary>The shared instance.</summary>
    public static StopInput Instance { get; } = new();
}
