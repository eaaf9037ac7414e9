using RaftKv.Released;

// Uses the packages as applications do, in the directory that is named, and prints what it sees: see ../README.md.
string directory = args.Single();
await KeyUse.RunAsync(Path.Combine(directory, "keys"));
await MachineUse.RunAsync(Path.Combine(directory, "machine"));
StorageUse.Run(Path.Combine(directory, "storage"));
SimulationUse.Run();
await CoordinationUse.RunAsync(Path.Combine(directory, "coordination"));
await HostingUse.RunAsync(Path.Combine(directory, "hosting"));
await ObjectUse.RunAsync(Path.Combine(directory, "objects"));
await ShopUse.RunAsync(Path.Combine(directory, "shop"));
await BillingUse.RunAsync(Path.Combine(directory, "billing"));
await ReminderUse.RunAsync(Path.Combine(directory, "reminders"));
await TenantUse.RunAsync(Path.Combine(directory, "tenants"));
await ArchiveUse.RunAsync(Path.Combine(directory, "archive"));
await RecoveryUse.RunAsync(Path.Combine(directory, "recovery"));
await NodeUse.RunAsync(Path.Combine(directory, "node"));
await ReadinessUse.RunAsync(Path.Combine(directory, "readiness"));
