namespace RaftKv.Node.Threads;

/// <summary>
/// The awaitable completion of a request. A caller that blocks, or uses <see cref="InPlaceAwait"/>, continues immediately. Any other continuation
/// runs on the .NET thread pool.
/// </summary>
/// <param name="returnToPool">
/// Called after the result was taken, if the driver completed the request successfully. The driver then has no reference to the request, so the
/// request can be reused. A failed or cancelled request may still be in one of the driver's lists.
/// </param>
internal sealed class RequestCompletionSource<T>(Action returnToPool) : ReusableTaskSource<T>
{
    private CancellationTokenRegistration _cancellationRegistration;
    private bool _canBeCancelled;
    private bool _isReusable;

    public ValueTask<T> Task => new(this, Version);

    public ValueTask VoidTask => new(this, Version);

    /// <summary>Lets a token cancel the wait. The request itself continues.</summary>
    public void RegisterCancellation(CancellationToken token)
    {
        _canBeCancelled = token.CanBeCanceled;
        if (_canBeCancelled)
            _cancellationRegistration = token.UnsafeRegister(
                static (completion, token) => ((RequestCompletionSource<T>)completion!).Cancel(token), this);
    }

    /// <summary>Called on a thread that is marked by <see cref="DedicatedThreadContext"/>.</summary>
    public void Succeed(T result)
    {
        // The request is reusable only if its cancellation callback has not started, because the callback refers to it. Only this call can then end
        // the wait.
        _isReusable = !_canBeCancelled || _cancellationRegistration.Unregister();
        TrySucceed(result);
    }

    /// <inheritdoc cref="Succeed"/>
    public void Fail(Exception reason)
    {
        _cancellationRegistration.Unregister();
        TryFail(reason);
    }

    protected override void OnResultConsumed()
    {
        if (!_isReusable || IsVersionExhausted)
            return;
        (_cancellationRegistration, _isReusable) = (default, false);
        returnToPool();
    }

    private void Cancel(CancellationToken token)
    {
        using DedicatedThreadContext.SynchronizationContextScope scope = DedicatedThreadContext.SendAwaitersToThreadPool();
        TryFail(new TaskCanceledException(null, null, token));
    }
}
