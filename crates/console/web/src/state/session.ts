// The signed-in principal and its rights.
import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Session } from "../api/schema";

export const SessionContext = createContext<Session>({ methods: [], is_read_only: true });
export const useSession = () => useContext(SessionContext);
