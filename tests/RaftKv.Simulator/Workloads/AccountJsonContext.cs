using System.Text.Json.Serialization;

namespace RaftKv.Simulator.Workloads;

/// <summary>Stores an <see cref="Account"/> and its command as JSON.</summary>
[JsonSerializable(typeof(Account)), JsonSerializable(typeof(Account.Deposit))]
internal sealed partial class AccountJsonContext : JsonSerializerContext;
