namespace RaftKv.Released.Behavior;

/// <summary>The scenarios, in the order in which they start. Those that wait for seconds come first.</summary>
internal static class ScenarioCatalog
{
    private static readonly Access[] Both = [Access.Embedded, Access.Client];
    private static readonly Access[] Embedded = [Access.Embedded];

    public static IReadOnlyList<Scenario> All { get; } =
    [
        new("prepared-delay", [Access.Etcd], QueueScenarios.PreparedDelayAsync),
        new("blocked-updates", Embedded, UpdateScenarios.BlockedFunctionsAsync),
        new("keys", Both, KeyScenarios.KeysAsync),
        new("ranges", Both, KeyScenarios.RangesAsync),
        new("history", Both, WatchScenarios.HistoryAsync),
        new("views", Both, WatchScenarios.ViewsAsync),
        new("transactions", Both, TransactionScenarios.PlainAsync),
        new("optimistic", Both, TransactionScenarios.OptimisticAsync),
        new("updates", Both, UpdateScenarios.UpdatesAsync),
        new("counters", Both, UpdateScenarios.CountersAsync),
        new("leases", Both, LeaseScenarios.LeasesAsync),
        new("expiry", Both, LeaseScenarios.ExpiryAsync),
        new("locks", Both, CoordinationScenarios.LocksAsync),
        new("groups", Both, CoordinationScenarios.SemaphoresAndBarriersAsync),
        new("elections", Both, CoordinationScenarios.ElectionsAndRegistryAsync),
        new("queues", Both, QueueScenarios.TakingAsync),
        new("dead-letters", Both, QueueScenarios.DeadLettersAsync),
        new("outbox", Both, QueueScenarios.OutboxAsync),
        new("delays", Embedded, QueueScenarios.DelaysAsync),
        new("queue-operations", Both, QueueOperationScenarios.OperationsAsync),
        new("handler-timeout", Both, QueueOperationScenarios.HandlerTimeoutAsync),
        new("handlers", Both, HandlerScenarios.OutcomesAsync),
        new("handler-shutdown", Both, HandlerScenarios.ShutdownAsync),
        new("retry-order", Both, HandlerScenarios.RetryOrderAsync),
        new("full-store", Both, OutageScenarios.FullStoreAsync),
        new("outage", Embedded, OutageScenarios.LostQuorumAsync),
        new("released-item", Embedded, OutageScenarios.ReleasedItemAsync),
        new("crashed-consumer", Embedded, OutageScenarios.CrashedConsumerAsync),
        new("jobs", Both, JobScenarios.RunsAsync),
        new("integrations", Both, IntegrationScenarios.CacheAndLocksAsync),
        new("objects", Embedded, ObjectScenarios.CommandsAsync),
        new("tenant-queues", Both, DecoratorScenarios.TenantQueuesAsync),
        new("tenant-counters", Embedded, DecoratorScenarios.TenantCountersAsync),
        new("tenant-updates", Embedded, DecoratorScenarios.TenantUpdatesAsync),
        new("bad-arguments", Both, FailureScenarios.BadArgumentsAsync),
        new("refusals", Both, FailureScenarios.RefusalsAsync),
        new("spans", Embedded, IntegrationScenarios.SpansAsync),
    ];
}
