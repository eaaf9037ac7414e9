using Microsoft.Extensions.Logging;
using RaftKv.Calls;

namespace RaftKv.Tests.Support;

/// <summary>The context of a test's store that passes for a network client.</summary>
internal sealed class FakeClientContext(IKeyValueStore store, TimeProvider clock, ILogger logger, WriteQueues? writeQueues = null)
    : StoreContext(store)
{
    public override bool IsClient => true;

    public override bool MayBeClosed => false;

    public override TimeProvider Clock => clock;

    public override ILogger Logger => logger;

    protected override WriteQueues? OriginWriteQueues => writeQueues;
}
