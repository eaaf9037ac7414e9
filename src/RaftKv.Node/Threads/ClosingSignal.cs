namespace RaftKv;

/// <summary>Makes a disposal end after the application's copy of a task such as <c>Completion</c>, which completes on another thread.</summary>
/// <param name="copy">The application's task, before the application has seen it.</param>
/// <param name="hasStopped">Whether the copy is about to complete. An application's own node may never report its stop.</param>
internal sealed class ClosingSignal(Task copy, Func<bool> hasStopped)
{
    // The first continuation, so that no continuation of the application can delay it.
#pragma warning disable RS0030 // This waits for the copy itself.
    private readonly Task _copyCompleted = Task.WhenAny(copy);
#pragma warning restore RS0030

    /// <summary>Completes like <paramref name="closing"/>, but not before the copy.</summary>
    public async ValueTask WaitAfterAsync(ValueTask closing)
    {
        await closing.InPlace();
        if (hasStopped() && !copy.WithCurrentStatus().IsCompleted)
            await _copyCompleted.InPlace();
    }
}
