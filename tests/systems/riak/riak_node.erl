%% Runs an installed Riak KV in the foreground with the configuration in the given directory.
%%
%% Riak's HTTP API cannot read one replica or change the ring, so port 8097 offers the console
%% functions that do. That is much faster than `riak admin`, which starts an Erlang VM per call.
-module(riak_node).
-export([start/1]).

%% A node cannot join a cluster until this function has returned.
start(Arguments) -> spawn(fun() -> main(Arguments) end).

main([Root, Files, Address]) ->
    ok = code:add_pathsa(filelib:wildcard(Root ++ "/lib/*/ebin")),
    Schemas = Root ++ "/share/schema",
    Schema = cuttlefish_schema:files(filelib:wildcard(Schemas ++ "/*.schema")),
    Basic = cuttlefish_generator:map(Schema, cuttlefish_conf:file(Files ++ "/riak.conf")),
    {ok, [Advanced]} = file:consult(Files ++ "/advanced.config"),
    [application:set_env(App, Key, Value, [{persistent, true}])
     || {App, Settings} <- Basic ++ Advanced ++ [{riak_core, [{schema_dirs, [Schemas]}]}],
        App =/= vm_args, App =/= kernel, {Key, Value} <- Settings],
    logger:update_formatter_config(default, #{single_line => true, legacy_header => false}),
    {ok, _} = application:ensure_all_started(riak_kv, permanent),
    riak_core:wait_for_service(riak_kv),
    {ok, _} = mochiweb_http:start([{name, console}, {ip, Address}, {port, 8097}, {nodelay, true},
                                   {loop, fun respond/1}]),
    timer:sleep(infinity).

respond(Request) ->
    {Status, Body} =
        try {200, mochijson2:encode(call(string:lexemes(mochiweb_request:get(path, Request), "/")))}
        catch _:Reason -> {503, io_lib:format("~0P", [Reason, 20])}
        end,
    mochiweb_request:respond({Status, [], Body}, Request).

call(["local", Type, Key]) ->
    Name = {{list_to_binary(Type), <<"hearsay">>}, list_to_binary(Key)},
    Primaries = lists:sublist(riak_core_ring:preflist(riak_core_util:chash_key(Name), ring()), 3),
    [values(riak_kv_vnode:local_get(Index, Name)) || {Index, Node} <- Primaries, Node =:= node()];
call(["alive"]) ->
    riak_core_node_watcher:nodes(riak_kv);
call(["ring"]) ->
    Ring = ring(),
    {struct, [{members, {struct, riak_core_ring:all_member_status(Ring)}},
              {owners, [Node || {_, Node} <- riak_core_ring:all_owners(Ring)]},
              {settled, riak_core_ring:ring_ready(Ring) andalso riak_core_ring:pending_changes(Ring) =:= []}]};
call(["join", Peer]) ->
    ok = riak_core:staged_join(name(Peer));
call(["leave", Peer]) ->
    ok = riak_core_claimant:leave_member(name(Peer));
call(["down", Peer]) ->
    ok = riak_core:down(name(Peer));
call(["force-remove", Peer]) ->
    ok = riak_core_claimant:remove_member(name(Peer));
call(["commit"]) ->
    {ok, _, _} = riak_core_claimant:plan(),
    ok = riak_core_claimant:commit();
call(["create-types"]) ->
    [begin riak_core_bucket_type:create(Type, Properties), ok = riak_core_bucket_type:activate(Type) end
     || {Type, Properties} <- types()];
call(["types"]) ->
    [true = is_list(riak_core_bucket_type:get(Type)) || {Type, _} <- types()].

types() ->
    [{<<"siblings">>, [{allow_mult, true}, {sync_on_write, list_to_atom(os:getenv("BUCKET_SYNC_ON_WRITE"))}]},
     {<<"set">>, [{datatype, set}]},
     {<<"counter">>, [{datatype, counter}]}].

values({ok, Object}) -> riak_object:get_values(Object);
values({error, notfound}) -> [].

name(Address) -> list_to_atom("riak@" ++ Address).

ring() ->
    {ok, Ring} = riak_core_ring_manager:get_raw_ring(),
    Ring.
