namespace RaftKv.Coordination;

/// <summary>Receives what a dispatcher does for a hosted handler without a delivery, for the log and the health check.</summary>
internal interface IQueueDispatchObserver
{
    void OnDeadLettered(string id, DeliveryAttemptRecord record);

    /// <summary>An item is delayed, because its attempt may have crashed a process.</summary>
    void OnDelayedAfterCrash(string id, int attempt, TimeSpan delay);

    /// <summary>An attempt is taken back, because this process has lost its claim without crashing.</summary>
    void OnUncounting(string id, int attempt);

    /// <summary>The dispatcher cannot use the store. If the failure is null, it can again.</summary>
    void OnStoreFailure(Exception? failure);
}
