namespace RaftKv.Node.Driver.Inputs;

/// <summary>
/// The application has drained. The layer above the node now waits for permission to save its last backup, and then stops the member.
/// </summary>
internal sealed class ApplicationDrainedInput : NodeInput
{
    private readonly TaskCompletionSource _safeToClose = new();

    /// <summary>Completes on the loop, when no other member needs this one any more. Does not complete if the member stops first.</summary>
    public Task WhenSafeToClose => _safeToClose.Task;

    public void AllowClose() => _safeToClose.SetResult();
}
