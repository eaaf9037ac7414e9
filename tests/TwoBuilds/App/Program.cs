// A replica that answers "pay", "deposit" and "read" on its standard input. Arguments: its directory, its index, and the addresses of all members.
using System.Globalization;
using System.Net;
using RaftKv;
using RaftKv.Objects;
using RaftKv.Raft;
using TwoBuilds;

int member = int.Parse(args[1], CultureInfo.InvariantCulture);
IPEndPoint[] addresses = [.. args[2..].Select(IPEndPoint.Parse)];
await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
{
    DataDirectory = args[0],
    NodeId = new NodeId(member + 1),
    Listen = addresses[member],
    Members = addresses.Index().ToDictionary(one => new NodeId(one.Index + 1), one => (EndPoint)one.Item),
});
using ReplicatedObject<Till> till = store.OpenObject<Till, TillJson>("till");
while (Console.ReadLine() is { } request)
{
    try
    {
        Console.WriteLine(request == "read"
            ? await till.QueryAsync(state => $"{state.Payments} payments, {state.Deposits} deposits")
            : $"{await till.ExecuteAsync<bool>(request == "pay" ? new Pay() : new Deposit())}");
    }
    catch (Exception failure) when (failure is RaftKvException or DivideByZeroException)
    {
        Console.WriteLine($"{failure.GetType().Name}: {failure.Message}");
    }
}
