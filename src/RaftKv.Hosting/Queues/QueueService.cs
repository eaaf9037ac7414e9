using RaftKv.Hosting.Running;

namespace RaftKv.Hosting.Queues;

/// <summary>Runs a queue's worker. Its name is the log category of queues.</summary>
internal sealed class QueueService(string queueName, BackgroundWorkGate gate, Func<CancellationToken, CancellationToken, Task> runWorker)
    : DrainingService($"The handler of the queue {queueName}", gate, runWorker);
